package target

import (
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
)

const (
	// maxProbes limits the probes of a target file, because all of them run around every restart.
	maxProbes = 100
	// defaultClientBudget covers the exponential backoff of External Secrets after an outage of two minutes.
	defaultClientBudget = 90 * time.Second
	// longestClientBudget keeps a mistyped unit from stalling a run.
	longestClientBudget = 10 * time.Minute
)

// FileProbe is a request that a client of the Vault depends on. It has either Login, with an optional Read, or HTTP.
type FileProbe struct {
	// Name identifies the probe in reports.
	Name  string     `json:"name"`
	Login *FileLogin `json:"login"`
	// Read is the API path to read with the token of the login, such as secret/data/shop.
	Read string    `json:"read"`
	HTTP *FileHTTP `json:"http"`
}

// FileLogin is a login at a Kubernetes auth mount.
type FileLogin struct {
	// Mount is the path of the auth mount. It defaults to kubernetes.
	Mount string `json:"mount"`
	Role  string `json:"role"`
	// ServiceAccount is the NAMESPACE/NAME of the ServiceAccount that logs in.
	ServiceAccount string `json:"serviceAccount"`
	// Audience is the audience of the ServiceAccount token, if the role requires one.
	Audience string `json:"audience"`
}

// FileHTTP is an HTTP GET request.
type FileHTTP struct {
	// URL is requested from the machine that runs vaultproof. A host of the form SERVICE.NAMESPACE.svc is reached
	// through a port-forward.
	URL string `json:"url"`
	// Status is the expected status code. It defaults to 200.
	Status int `json:"status"`
	// CAFile is a PEM bundle to trust instead of the system's roots.
	CAFile string `json:"caFile"`
}

// Probes returns the probes of the target file, with defaults applied and paths resolved.
func (t *Target) Probes() []FileProbe {
	probes := cloneProbes(t.explicit.Probes)
	for _, p := range probes {
		if p.Login != nil {
			p.Login.Mount = cmp.Or(strings.TrimPrefix(strings.Trim(p.Login.Mount, "/"), "auth/"), "kubernetes")
		}
		if p.HTTP != nil {
			p.HTTP.Status = cmp.Or(p.HTTP.Status, http.StatusOK)
			if p.HTTP.CAFile != "" {
				p.HTTP.CAFile = t.explicit.path(p.HTTP.CAFile)
			}
		}
	}
	return probes
}

// ClientBudget returns how long clients may take to work again after a restart, a fault or an upgrade.
func (t *Target) ClientBudget() time.Duration { return t.explicit.ClientBudget.Or(defaultClientBudget) }

func cloneProbes(probes []FileProbe) []FileProbe {
	probes = slices.Clone(probes)
	for i, p := range probes {
		if p.Login != nil {
			probes[i].Login = new(*p.Login)
		}
		if p.HTTP != nil {
			probes[i].HTTP = new(*p.HTTP)
		}
	}
	return probes
}

// checkClients validates probes and clientBudget.
func checkClients(s *bounded.Source, f *File) error {
	if err := f.ClientBudget.check(s, "clientBudget", "90s"); err != nil {
		return err
	}
	if f.ClientBudget.Or(0) > longestClientBudget {
		return s.Errorf("clientBudget", "clientBudget %s is too long: use at most 10m", f.ClientBudget)
	}
	if len(f.Probes) > maxProbes {
		return s.Errorf("probes", "probes has %d entries: keep at most %d", len(f.Probes), maxProbes)
	}
	for i, p := range f.Probes {
		field := fmt.Sprintf("probes[%d]", i)
		if slices.ContainsFunc(f.Probes[:i], func(other FileProbe) bool { return other.Name == p.Name }) {
			return s.Errorf(field+".name", "%s has the same name as an earlier probe, %.60q: rename one of them", field, p.Name)
		}
		if err := p.check(s, field); err != nil {
			return err
		}
	}
	return nil
}

func (p FileProbe) check(s *bounded.Source, field string) error {
	switch {
	case p.Name == "":
		return s.Errorf(field, "%s requires a name, which identifies it in reports", field)
	case len(p.Name) > 100 || strings.ContainsAny(p.Name, "\r\n"):
		return s.Errorf(field+".name", "%s.name is too long: use one line of at most 100 characters", field)
	case p.Login != nil && p.HTTP != nil:
		return s.Errorf(field, "%s has both login and http: split it into two probes", field)
	case p.Login == nil && p.Read != "":
		return s.Errorf(field+".read", "%s.read requires login, such as login: {role: shop, serviceAccount: shop/web}", field)
	case p.HTTP != nil:
		return p.HTTP.check(s, field+".http")
	case p.Login == nil:
		return s.Errorf(field, "%s requires login or http, such as http: {url: https://shop.example.org/healthz}", field)
	case p.Read != "" && !isAPIPath(p.Read):
		return s.Errorf(field+".read", "%s.read is not a Vault API path: use the path after /v1/, such as secret/data/shop", field)
	}
	return p.Login.check(s, field+".login")
}

func (l FileLogin) check(s *bounded.Source, field string) error {
	namespace, name, _ := strings.Cut(l.ServiceAccount, "/")
	switch {
	case l.Role == "":
		return s.Errorf(field, "%s requires role, the name of a role of the Kubernetes auth mount", field)
	case len(validation.IsDNS1123Label(namespace)) > 0 || len(validation.IsDNS1123Subdomain(name)) > 0:
		return s.Errorf(field+".serviceAccount", "%s.serviceAccount must be NAMESPACE/NAME, such as shop/web", field)
	case l.Mount != "" && !isAPIPath(l.Mount):
		return s.Errorf(field+".mount",
			"%s.mount is not the path of an auth mount: use the path that `vault auth list` shows, such as kubernetes", field)
	}
	return nil
}

// check never repeats the URL, which may contain a credential.
func (h FileHTTP) check(s *bounded.Source, field string) error {
	address, err := url.Parse(h.URL)
	switch {
	case err != nil || address.Hostname() == "" || address.Scheme != "http" && address.Scheme != "https":
		return s.Errorf(field+".url", "%s.url must be an http or https URL, such as http://web.shop.svc:8080/healthz", field)
	case address.User != nil:
		return s.Errorf(field+".url", "%s.url contains credentials: use an endpoint that requires none", field)
	case h.Status != 0 && (h.Status < 200 || h.Status > 599):
		return s.Errorf(field+".status", "invalid %s.status %d: use an HTTP status code from 200 to 599", field, h.Status)
	case h.CAFile != "" && address.Scheme == "http":
		return s.Errorf(field+".caFile", "%s.caFile requires an https URL: change the URL, or remove caFile", field)
	}
	return nil
}

// isAPIPath reports whether path can be appended to /v1/ as it is.
func isAPIPath(path string) bool {
	segments := strings.Split(strings.Trim(path, "/"), "/")
	return segments[0] != "v1" && !strings.ContainsAny(path, "?#\r\n") &&
		!slices.ContainsFunc(segments, func(segment string) bool { return segment == "" || segment == "." || segment == ".." })
}
