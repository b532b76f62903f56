package behavior

import (
	"cmp"
	"net"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	"github.com/vaultproof/vaultproof/pkg/probe/tokenreview"
)

type kubernetesConfig struct {
	Issuer        string
	Keys          []string `json:"pem_keys"`
	IgnoresIssuer bool     `json:"disable_iss_validation"`
	Annotations   bool     `json:"use_annotations_as_alias_metadata"`
}

type kubernetesRole struct {
	Audience   string
	Names      []string `json:"bound_service_account_names"`
	Namespaces []string `json:"bound_service_account_namespaces"`
	Selector   string   `json:"bound_service_account_namespace_selector"`
}

// kubernetes points the auth method at the stand-in, and logs in as the service accounts that each role allows.
func (a *accessRecorder) kubernetes(mount string) {
	path := "auth/" + mount
	a.eachRole("Kubernetes roles", path+"role/", func(name string, stored response) {
		configured := a.cached(get(path + "config"))
		config, role := dataOf[kubernetesConfig](configured), dataOf[kubernetesRole](stored)
		if !a.readable("mount's configuration", configured) || len(role.Names) == 0 {
			return
		}
		available := a.requireStandIn(TokenReview)
		if !available {
			return
		}
		for _, user := range a.usersOf(mount, role.allows) {
			account := role.account(user.alias)
			token := a.issuer.sign(body{
				"iss": cmp.Or(config.Issuer, "kubernetes/serviceaccount"), "aud": []string{cmp.Or(role.Audience, ownName)},
				"sub": account.Username(), "kubernetes.io": account,
			})
			a.record(probe{area: Logins, standIn: TokenReview, subject: user.describe(name), run: func(s *session) {
				got := s.prepare(put(path+"config", config.forStandIn(s.standIn(TokenReview).Endpoint, a.issuer, token)))
				if got.worked() {
					observeLogin(s, put(path+"login", body{"role": name, "jwt": token}))
				}
			}})
		}
	})
}

// forStandIn also replaces the reviewer's token, so the stand-in receives no credential of the user's cluster.
func (c kubernetesConfig) forStandIn(standIn Endpoint, own *issuer, token string) body {
	config := body{
		"kubernetes_host": "http://" + net.JoinHostPort(standIn.Host, standIn.Port), "token_reviewer_jwt": token,
		"disable_local_ca_jwt": true, "kubernetes_ca_cert": own.certificate, // older versions require one
		"issuer": c.Issuer, "disable_iss_validation": c.IgnoresIssuer, "use_annotations_as_alias_metadata": c.Annotations,
	}
	if len(c.Keys) > 0 {
		config["pem_keys"] = []string{own.publicKey}
	}
	return config
}

// serviceAccountOf reads an alias. It has no metadata before its first login.
func serviceAccountOf(known alias) (namespace, name string) {
	namespace, name, _ = strings.Cut(known.Name, "/")
	return cmp.Or(known.Metadata["service_account_namespace"], namespace), cmp.Or(known.Metadata["service_account_name"], name)
}

func (r kubernetesRole) allows(known alias) bool {
	namespace, name := serviceAccountOf(known)
	return name != "" && slices.ContainsFunc(r.Names, func(glob string) bool { return matchesGlob(glob, name) }) &&
		slices.ContainsFunc(r.Namespaces, func(glob string) bool { return matchesGlob(glob, namespace) })
}

// account returns the service account of an alias. For an empty alias, it invents one that the role allows.
func (r kubernetesRole) account(known alias) (account tokenreview.Account) {
	namespace, name := serviceAccountOf(known)
	account.Namespace = cmp.Or(namespace, withoutGlobs(cmp.Or(r.Namespaces...)), ownName)
	account.ServiceAccount.Name = cmp.Or(name, withoutGlobs(r.Names[0]))
	account.ServiceAccount.UID = cmp.Or(known.Metadata["service_account_uid"], ownName)
	var selector metav1.LabelSelector
	_ = yaml.Unmarshal([]byte(r.Selector), &selector) // Vault has validated it
	account.NamespaceLabels = selector.MatchLabels
	return account
}
