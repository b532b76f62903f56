package nextstart

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/vault/vaulthcl"
)

// parseChain returns the certificates of a PEM file, up to the first invalid one.
func parseChain(data []byte) []*x509.Certificate {
	var chain []*x509.Certificate
	for b, rest := pem.Decode(data); b != nil; b, rest = pem.Decode(rest) {
		if b.Type != "CERTIFICATE" {
			continue
		}
		certificate, err := x509.ParseCertificate(b.Bytes)
		if err != nil {
			break
		}
		chain = append(chain, certificate)
	}
	return chain
}

// verifyChain verifies a server's chain, without its names. An empty ca means this machine's roots.
func verifyChain(chain []*x509.Certificate, ca []byte, now time.Time) error {
	options := x509.VerifyOptions{Intermediates: x509.NewCertPool(), CurrentTime: now}
	if now.Before(chain[0].NotBefore) && now.Add(clockSkew).After(chain[0].NotBefore) {
		options.CurrentTime = chain[0].NotBefore
	}
	if len(ca) > 0 {
		options.Roots = x509.NewCertPool()
		options.Roots.AppendCertsFromPEM(ca)
	}
	for _, intermediate := range chain[1:] {
		options.Intermediates.AddCert(intermediate)
	}
	_, err := chain[0].Verify(options)
	return err
}

// nextChain returns the certificates that the listener on a port would serve; none if they are not known.
func (s *Start) nextChain(next stanzas, port int) ([]*x509.Certificate, podspec.File) {
	l, found := ListenerOn(vaulthcl.TCPListeners(next.Listeners), port, false)
	if !found || l.Plaintext {
		return nil, podspec.File{}
	}
	f, _ := s.FileAt(l.Attributes[listenerTLS.cert]) // checkTLS reports the error
	return parseChain(f.Data), f
}

// checkReplacement reports a new certificate that clients or peers would reject, although they accept the current one.
func (s *Start) checkReplacement(r *Report, next stanzas, live *Running, now time.Time) {
	chain, f := s.nextChain(next, live.traits.Port)
	i := slices.IndexFunc(live.pods, func(pod running) bool { return len(chain) > 0 && len(pod.chain) > 0 && !pod.chain[0].Equal(chain[0]) })
	if i < 0 {
		return
	}
	served, defects := live.pods[i].chain, len(r.Defects)
	authorities := map[string][]byte{"the CA that clients use": live.clientCA}
	names := append(s.localNames(), live.serverName)
	for _, join := range joinsOf(next) {
		if ca, err := s.FileAt(join.Attributes[joinTLS.ca]); err == nil {
			authorities[joinTLS.ca+" ("+ca.Name()+")"] = ca.Data
		}
		if u, err := url.Parse(join.LeaderAddress); err == nil {
			names = append(names, joinServerName(join, u))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(authorities)) {
		if err := verifyChain(chain, authorities[name], now); err != nil && verifyChain(served, authorities[name], now) == nil {
			r.fail("certificate-not-trusted", TLS, f.Name(), "%s accepts the certificate that pod %s serves, but would reject this one: %s", name, live.pods[i].pod.Name, bounded.Sentence(err))
			break
		}
	}
	uncovered := func(names []string) string {
		names = slices.DeleteFunc(names, func(name string) bool {
			return served[0].VerifyHostname(name) != nil || chain[0].VerifyHostname(name) == nil
		})
		return strings.Join(slices.Compact(slices.Sorted(slices.Values(names))), ", ")
	}
	if used := uncovered(names); used != "" {
		r.fail("certificate-lacks-name", TLS, f.Name(), "the certificate is not valid for %s, unlike the one that pod %s serves, so clients and peers would reject a restarted pod", used, live.pods[i].pod.Name)
	} else if other := uncovered(slices.Clone(served[0].DNSNames)); other != "" {
		r.Warn("%s: the certificate is not valid for %s, unlike the one that pod %s serves; clients that use such a name would reject a restarted pod", f.Name(), other, live.pods[i].pod.Name)
	}
	if issuer := chain[0].Issuer.String(); len(r.Defects) == defects && issuer != served[0].Issuer.String() {
		r.Warn("%s: the certificate's issuer changes from %q to %q; confirm that all clients trust it before a pod restarts", f.Name(), served[0].Issuer, issuer)
	}
}

// localNames returns the names that the pod's own containers verify Vault's certificate for.
func (s *Start) localNames() []string {
	var names []string
	for _, c := range s.Spec.Containers {
		values := ExpandVariables(c.Env, nil)
		u, err := url.Parse(values["VAULT_ADDR"])
		switch {
		case values["VAULT_CACERT"] == "" || values["VAULT_SKIP_VERIFY"] != "":
		case values["VAULT_TLS_SERVER_NAME"] != "":
			names = append(names, values["VAULT_TLS_SERVER_NAME"])
		case err == nil && u.Scheme == "https" && c.Name != s.Container: // Vault's own variables are often only for operators
			names = append(names, u.Hostname())
		}
	}
	return names
}

// reloadWithin is how long an automatic reload may take: up to two minutes for the kubelet, and time for the reloader.
const reloadWithin = 5 * time.Minute

// printCertificate prints when a file was modified, and its content.
const printCertificate = `stat -L -c %Y "$1" && cat "$1"`

// onDisk is the certificate that Vault would load at a reload.
type onDisk struct {
	leaf    *x509.Certificate
	where   string
	changed time.Time
}

// CheckReload reports pods that serve another certificate than the one that they mount.
func (s *Start) CheckReload(ctx context.Context, live *Running, now time.Time) Report {
	const what = "the certificate that Vault would load"
	var r Report
	next := s.stanzas()
	l, found := ListenerOn(vaulthcl.TCPListeners(next.Listeners), live.traits.Port, false)
	switch {
	case len(live.pods) == 0:
		r.skip(TLS, what, errNotRunning)
	case !found && next.incomplete != nil:
		r.skip(TLS, what, next.incomplete)
	case !found || l.Plaintext:
		r.skip(TLS, what, fmt.Errorf("the configuration has no TLS listener on port %d", live.traits.Port))
	}
	if len(r.Gaps) > 0 {
		return r
	}
	type pair struct{ served, mounted string }
	stale, order := map[pair][]*running{}, []pair{}
	files := map[pair]onDisk{}
	for i := range live.pods {
		pod := &live.pods[i]
		if len(pod.chain) == 0 {
			r.skip(TLS, "the certificate of pod "+pod.pod.Name, pod.chainErr)
			continue
		}
		file, err := s.certificateOf(ctx, pod, l.Attributes[listenerTLS.cert])
		if err != nil {
			r.skip(TLS, what, err)
			continue
		}
		if file.leaf.Equal(pod.chain[0]) {
			continue
		}
		key := pair{string(pod.chain[0].Raw), string(file.leaf.Raw)}
		if stale[key] == nil {
			order = append(order, key)
		}
		stale[key], files[key] = append(stale[key], pod), file
	}
	for _, key := range order {
		s.reportStale(&r, l, stale[key], files[key], now)
	}
	return r
}

// certificateOf reads a certificate from the object that the pod mounts, or else from the pod.
func (s *Start) certificateOf(ctx context.Context, pod *running, name string) (onDisk, error) {
	f, err := s.FileAt(name)
	file := onDisk{where: f.Name(), changed: s.Contents[f.Source].Changed}
	if err != nil && !errors.Is(err, podspec.ErrNoFile) && pod.shell != nil && podspec.Literal(name) {
		if out, failed := pod.shell(ctx, printCertificate, name); failed == nil {
			modified, text, _ := strings.Cut(out, "\n")
			seconds, _ := strconv.ParseInt(modified, 10, 64)
			f.Data, file, err = []byte(text), onDisk{where: "file " + name, changed: time.Unix(seconds, 0)}, nil
		} else if failed := execFailed(pod, failed); errors.As(failed, new(podspec.RequestError)) && !errors.As(err, new(podspec.RequestError)) {
			err = failed
		}
	}
	if err != nil {
		return file, err
	}
	file.leaf = firstCertificate(f.Data)
	if file.leaf == nil {
		return file, fmt.Errorf("%s is not a valid PEM certificate", file.where)
	}
	return file, nil
}

func (s *Start) reportStale(r *Report, l vaulthcl.Listener, pods []*running, file onDisk, now time.Time) {
	var names []string
	for _, pod := range pods {
		names = append(names, pod.pod.Name)
	}
	served, serve := pods[0].chain[0], "pod "+names[0]+" still serves"
	if len(names) > 1 {
		serve = "pods " + strings.Join(names, ", ") + " still serve"
	}
	facts := fmt.Sprintf("has a certificate that expires on %s, but %s one that expires on %s",
		file.leaf.NotAfter.UTC().Format(time.RFC3339), serve, served.NotAfter.UTC().Format(time.RFC3339))
	reloader, within := s.reloader(pods[0].pod, l), reloadWithin+s.reloadsEvery(l)
	switch {
	case file.leaf.NotAfter.Before(served.NotAfter) && file.leaf.NotBefore.Before(served.NotBefore):
		r.Warn("%s %s; the next reload or restart returns to the older certificate", file.where, facts)
	case reloader != "" && now.Sub(file.changed) < within:
		r.Warn("%s %s; it changed less than %d minutes ago, and %s is expected to reload it", file.where, facts, int(within.Minutes()), reloader)
	default:
		r.fail("certificate-not-reloaded", TLS, file.where, "%s; %s", facts, s.howToReload(l, pods[0]))
	}
}

func (s *Start) howToReload(l vaulthcl.Listener, pod *running) string {
	name := l.Attributes[listenerTLS.cert]
	cert, certErr := s.FileAt(name)
	key, keyErr := s.FileAt(l.Attributes[listenerTLS.key])
	if _, err := tls.X509KeyPair(cert.Data, key.Data); certErr == nil && keyErr == nil && err != nil {
		return "Vault cannot load it with the current private key, so fix that first (OPS-23), and then send SIGHUP to Vault in each pod"
	}
	mount, _ := podspec.MountOf(pod.vault, name)
	mounted, _ := (&podspec.Pod{Namespace: s.Namespace, Container: s.Container, Spec: pod.pod.Spec, Contents: s.Contents}).FileAt(name)
	if certErr == nil && (mount == nil || mount.SubPath != "" || mounted.Source != cert.Source) {
		return "the kubelet does not update that file in a running pod (subPath, or a changed template), so delete the pods one at a time, the active pod last"
	}
	return fmt.Sprintf("to reload it without a restart, wait up to 2 minutes for the kubelet to update the file, and send SIGHUP to Vault in each pod: kubectl --context CONTEXT -n %s exec %s -c %s -- sh -c 'kill -HUP $(pidof vault bao)'",
		s.Namespace, pod.pod.Name, s.Container)
}

var (
	sendsHangup = regexp.MustCompile(`(?i)\b(sig)?hup\b|kill\s+-(s\s+)?1\s|` + podspec.Supervisor + ` run`)
	// reloadAnnotation matches the annotations of Stakater Reloader, Wave and similar controllers.
	reloadAnnotation = regexp.MustCompile(`reload|wave\.pusher\.com/`)
)

// reloader names what appears to make Vault load a new certificate; empty if there is nothing.
func (s *Start) reloader(pod corev1.Pod, l vaulthcl.Listener) string {
	if s.reloadsEvery(l) > 0 {
		return reloadInterval
	}
	shared := pod.Spec.HostPID || pod.Spec.ShareProcessNamespace != nil && *pod.Spec.ShareProcessNamespace
	for _, c := range slices.Concat(pod.Spec.Containers, pod.Spec.InitContainers) {
		if sendsHangup.MatchString(s.Script(c, podspec.PostStart)) || c.Name != s.Container && (shared || reloadAnnotation.MatchString(c.Name+c.Image)) {
			return "container " + c.Name
		}
	}
	return s.reloadController()
}

// reloadController names a controller that appears to update the pod template when a Secret or ConfigMap changes; empty
// if there is none.
func (s *Start) reloadController() string {
	for _, annotations := range []map[string]string{s.workload.Annotations, s.workload.template.Annotations} {
		for _, key := range slices.Sorted(maps.Keys(annotations)) {
			if reloadAnnotation.MatchString(key) {
				return "the controller of annotation " + key
			}
		}
	}
	if owner := metav1.GetControllerOf(&s.workload.ObjectMeta); owner != nil {
		return "the operator of " + owner.Kind + " " + owner.Name
	}
	return ""
}

// ClientCertificate is a certificate that Vault presents to its seal or its storage. Vault loads it only at startup.
type ClientCertificate struct {
	*x509.Certificate
	// User names the setting and its stanza, and Source the key that holds the certificate.
	User, Source string
	// Changed is when that object was last modified; zero if unknown.
	Changed time.Time
}

// clientCertificateSettings has the setting and the variable for the certificate, by the type of the seal or storage.
var clientCertificateSettings = map[string]struct{ name, variable string }{
	"transit":   {"tls_client_cert", "VAULT_CLIENT_CERT"},
	"kmip":      {name: "client_cert"},
	"consul":    {"tls_cert_file", "CONSUL_CLIENT_CERT"},
	"etcd":      {name: "tls_cert_file"},
	"zookeeper": {name: "tls_cert_file"},
}

// ClientCertificates returns those that come from a Secret or ConfigMap. Its error has the failed requests.
func (s *Start) ClientCertificates() (all []ClientCertificate, failed error) {
	config, hidden := s.Config().Parse()
	failed = RequestFailure(hidden)
	for _, b := range slices.Concat(config.Seals, config.EffectiveStorage(), config.HAStorage) {
		setting, has := clientCertificateSettings[b.Type]
		name := b.Attributes[setting.name]
		if name == "" && setting.variable != "" {
			name = s.Variable(setting.variable).Value
		}
		if !has || name == "" {
			continue
		}
		f, err := s.FileAt(name)
		failed = errors.Join(failed, RequestFailure(err))
		if leaf := firstCertificate(f.Data); leaf != nil {
			all = append(all, ClientCertificate{leaf, setting.name + " of " + b.String(), f.Name(), s.Contents[f.Source].Changed})
		}
	}
	return all, failed
}

// StartedBefore returns the pods whose Vault started before the certificate was renewed, and the earliest such start.
func (c ClientCertificate) StartedBefore(pods []corev1.Pod, container string) (names string, first time.Time) {
	var all []string
	for _, pod := range pods {
		started := podspec.ContainerStart(&pod, container)
		if !started.IsZero() && (started.Before(c.NotBefore) || started.Before(c.Changed)) {
			all = append(all, pod.Name)
			if first.IsZero() || started.Before(first) {
				first = started
			}
		}
	}
	return strings.Join(all, ", "), first
}
