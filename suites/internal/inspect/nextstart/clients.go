package nextstart

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/vault/vaulthcl"
)

var cannotConnect = conformance.Cause{
	ID: "client-cannot-connect", Risk: conformance.RiskOutage, Problem: "Every request of a client or a route fails",
	Fix: "Use the scheme of Vault's listener (backend-protocol in ingress-nginx), a port of its Service and a name in its certificate.",
}

// Client is anything that connects to a listener: a route, a probe, a hook, a container, a controller or a joining pod.
type Client struct {
	// Port is a port of Host. It is 0 for a route to Vault's API.
	Object, Host string
	Port         int
	// ServerName is the name that the certificate must cover; empty if none is known to be verified.
	ServerName string
	// Local means that it runs in Vault's pod, and Anonymous that it has no client certificate.
	TLS, Local, Anonymous bool
	// Certain means that it depends on this address, and Exact that all of its TLS settings are known.
	Certain, Exact bool
	// Labels are those of its pod, if that is another one in Vault's namespace.
	Labels map[string]string

	snapshots bool
	// untrusting explains why it cannot verify any certificate of Vault.
	untrusting error
}

// nameError means that a client rejects Vault's certificate.
type nameError struct{ error }

// Rejects returns why a client that reaches the port of a listener cannot use it, or nil.
func (s *Start) Rejects(c Cluster, traits target.Traits, l vaulthcl.Listener, client Client) error {
	direct := !client.Local && traits.Mesh == ""
	switch {
	case l.Loopback && direct:
		return fmt.Errorf("the listener on port %d accepts only local connections", l.Port)
	case deniesDirect(l) && singleHosts.MatchString(l.Attributes["proxy_protocol_authorized_addrs"]) && direct && !s.Spec.HostNetwork:
		return errProxyOnly
	case !isBool(cmp.Or(l.Attributes["tls_disable"], "false")), l.Plaintext && !client.TLS:
		return nil
	case l.Plaintext:
		return fmt.Errorf("it connects with the scheme HTTPS, but the listener on port %d uses plain HTTP", l.Port)
	case !client.TLS:
		return fmt.Errorf("it connects with the scheme HTTP, but the listener on port %d uses TLS", l.Port)
	case l.Enabled("tls_require_and_verify_client_cert") && client.Anonymous:
		return errNoClientCert
	case client.ServerName == "", client.untrusting != nil && client.Exact:
		return client.untrusting
	}
	if err := s.requestedCertificate(c, l).lacks(client.ServerName); err != nil {
		return nameError{err}
	}
	return client.untrusting
}

// CheckClients reports the clients that cannot work with the Service, the listener or the certificate that they reach.
func (s *Start) CheckClients(ctx context.Context, t *target.Target, traits target.Traits, clients []Client) (r Report) {
	c, live, next := NewCluster(ctx, t.Client, t.Namespace), NotRunning(traits), s.stanzas()
	listeners, known := tcpListeners(next.Listeners)
	redirect := s.advertised(next, s.pods()[0], "api_addr").value
	for _, client := range clients {
		loopback := client.Local && vaulthcl.IsLoopback(client.Host)
		// A proxy in the pod may change the scheme, and a route may lead to another listener.
		certain := client.Certain && (loopback && traits.Mesh == "" || !s.proxied(live)) && (client.Port != 0 || len(listeners) == 1)
		to, err := destination{port: cmp.Or(client.Port, traits.Port)}, error(nil)
		if client.Port != 0 && !loopback && (!client.Local || client.Host != podIP) {
			to, err = s.resolve(c, live, client.Host, client.Port)
			certain = certain && len(to.pods) > 0 // other manifests may have the Service
		}
		l, found := ListenerOn(listeners, to.port, loopback)
		switch {
		case errors.Is(err, errUnknown), errors.Is(err, errNoClusterDNS), err == nil && (!known || !found && client.Port == 0):
			continue
		case err != nil:
		case found:
			client.Local = client.Local || client.Port == 0 // the proxy of a route may have a fixed address
			err = s.Rejects(c, traits, l, client)
			certain = certain && (client.Exact || !errors.Is(err, errNoClientCert) && !errors.As(err, new(nameError)))
		case next.incomplete == nil && len(listeners) > 0 && !s.proxied(live) && !s.DevMode():
			err, certain = fmt.Errorf("Vault has no listener on port %d", to.port), certain && len(s.Sidecars()) == 0
		}
		switch {
		case err != nil && certain:
			cause := cannotConnect.Of(client.Object)
			if client.Local && client.Port != 0 { // a probe, a hook or a sidecar of the pod itself
				cause.Blocks = conformance.BlocksIfPending
			}
			r.failFor(cause, Settings, client.Object, "%v, so every request fails", err)
		case err != nil:
			r.Warn("%s: %v, so its requests fail unless a setting elsewhere corrects that", client.Object, err)
		case client.snapshots && !to.active && s.workload.replicas > 1 && client.ServerName == client.Host && strings.HasPrefix(redirect, "https://"+podIP):
			r.Warn("%s requests a snapshot from %s, which may be a standby. A standby redirects it to the active pod's IP address, "+
				"which the certificate does not cover: use the active Service", client.Object, client.Host)
		}
	}
	return r
}

var (
	hostURL = `(https?://[\w.-]+(?::\d+)?)`
	// clientAddress matches Vault's address in a variable, a flag or a request, and addressField in a field of JSON.
	clientAddress = regexp.MustCompile(`(?:(?:VAULT|BAO)_ADDR=|-address[= ])["']?` + hostURL + `[/"'\s]|` + hostURL + `/v1/`)
	addressField  = regexp.MustCompile(`"(?:server|address|vaultAddress|vault.hashicorp.com/service)":"` + hostURL + `[/"]`)
	otherAddress  = regexp.MustCompile(`-address[= "]|_ADDR=`)
	cliRequest    = regexp.MustCompile(`\b(vault|bao) (status|operator (init|unseal|raft|step-down)|login|read|write|kv|token|auth|secrets|policy|audit)\b`)
	otherName     = regexp.MustCompile(`(?i)skip[_-]?(tls)?verify|server[_-]?name|curl.* -\w*k|--insecure|--resolve|no-check-cert`)
	namesCA       = regexp.MustCompile(`(?i)ca[_-]?(cert|path)|SSL_CERT`)
	namesCert     = regexp.MustCompile(`(?i)client[_-]?cert|--cert|certSecretRef`)
	savesRaft     = regexp.MustCompile(`snapshot save|raft/snapshot`)
	// unsetField matches a field that a chart renders with its default, and addsRoots a controller with its own CA.
	unsetField      = regexp.MustCompile(`"[^"]+":(false|"false"|"")`)
	addsRoots       = regexp.MustCompile(`(?i)vault[_-](tls-)?ca[_-]?(cert|path)|SSL_CERT|"/etc/(ssl|pki)`)
	injectorAddress = regexp.MustCompile(`"AGENT_INJECT_VAULT_ADDR","value":"(https://[\w.-]+(?::\d+)?)`)
)

// integrations have a part of a controller's image, and the fields with which an object gives it a CA.
var integrations = map[string]struct{ image, fields string }{
	"SecretStore":         {"external-secrets", "caProvider|caBundle"},
	"VaultConnection":     {"vault-secrets-operator", "caCertSecretRef|caCertPath"},
	"SecretProviderClass": {"csi-provider", "vaultCACertPath|vaultCADirectory"},
	"Issuer":              {"cert-manager-controller", "caBundleSecretRef|caBundle"},
	"injected":            {"vault-k8s", "vault.hashicorp.com/ca-cert|vault.hashicorp.com/ca-key|vault.hashicorp.com/agent-configmap"},
}

// declaredClients returns the connections that the fields or the annotations of an object configure.
func (h helper) declaredClients(like Client, all []helper) []Client {
	text, kind := unsetField.ReplaceAllString(h.text, ""), strings.TrimPrefix(h.Kind, "Cluster")
	if h.Spec.Template.Annotations["vault.hashicorp.com/agent-inject"] == "true" {
		kind = "injected"
	}
	with, known := integrations[kind]
	hasCA := func(c helper) bool {
		return strings.Contains(c.text, with.image) && len(c.pod.Spec.Containers) > 0 && addsRoots.MatchString(c.text)
	}
	if known && !regexp.MustCompile(`"(`+with.fields+`)":`).MatchString(text) && !otherName.MatchString(text) && !slices.ContainsFunc(all, hasCA) {
		like.untrusting = nameError{fmt.Errorf("it sets no %s, and no public CA certifies a name within the cluster", strings.Split(with.fields, "|")[0])}
	}
	found := clientsIn(like, addressField, text, text)
	for _, injector := range all {
		if kind == "injected" && len(found) == 0 && like.untrusting != nil { // its other defects are those of the injector
			found = clientsIn(Client{Object: like.Object, untrusting: like.untrusting}, injectorAddress, injector.text, text)
		}
	}
	return found
}

// clientsIn returns a copy of a client for each address in a text. settings has everything that configures the client.
func clientsIn(client Client, address *regexp.Regexp, text, settings string) (all []Client) {
	for _, m := range address.FindAllStringSubmatch(text, -1) {
		u, _ := url.Parse(cmp.Or(m[1:]...)) // the pattern matches only valid URLs
		client.Port, _ = strconv.Atoi(cmp.Or(u.Port(), map[string]string{"http": "80", "https": "443"}[u.Scheme]))
		client.Host, client.TLS, client.Anonymous = u.Hostname(), u.Scheme == "https", !namesCert.MatchString(settings)
		if !otherName.MatchString(settings) {
			client.ServerName = client.Host
		}
		all = append(all, client)
	}
	return all
}

// clientsOf returns the connections of one action of a container. like has their name and their location.
func (s *Start) clientsOf(pod *podspec.Pod, c corev1.Container, trigger podspec.Trigger, like Client) []Client {
	var script, variables string
	for _, call := range pod.Calls(c, trigger.Command(c)) {
		if call.Program() != "echo" {
			script += call.Text + "\n"
		}
	}
	env := environmentOf(pod, c, s.pods()[0])
	for _, name := range slices.Sorted(maps.Keys(env)) {
		variables += name + "=" + env[name] + "\n"
	}
	_, hidden := env[""] // envFrom refers to an object that the manifests lack
	usesCLI, isServer := cliRequest.MatchString(script), like.Local && c.Name == s.Container
	like.Exact = usesCLI && stockImage.MatchString(c.Image) && !hidden && !variableLoader.MatchString(" "+script)
	ca, _ := podspec.MountOf(c, env["VAULT_CACERT"])
	switch f, err := pod.FileIn(c, env["VAULT_CACERT"]); {
	case !like.Exact || namesCA.MatchString(script) || mountsRoots(c):
	case !namesCA.MatchString(variables) && !otherName.MatchString(script+variables):
		like.untrusting = errors.New("it sets no VAULT_CACERT, and no public CA certifies a name within the cluster")
	case ca == nil && path.IsAbs(env["VAULT_CACERT"]) && !injectedFile.MatchString(env["VAULT_CACERT"]) && !strings.Contains(pod.Script(c), env["VAULT_CACERT"]),
		errors.Is(err, podspec.ErrNoFile) && len(pod.Contents[f.Source].Data)+len(pod.Contents[f.Source].Keys) > 0:
		like.untrusting = fmt.Errorf("no volume provides its VAULT_CACERT, %s", env["VAULT_CACERT"])
	}
	settings := script + variables
	like.snapshots = savesRaft.MatchString(script)
	// A hook, a probe or a start script may tolerate a failed request.
	required := trigger != podspec.PreStop && slices.ContainsFunc(pod.CommandsOf(c, trigger), isRequiredRequest)
	like.Certain = required && len(clientAddress.FindAllString(script, 2)) < 2
	all := clientsIn(like, clientAddress, script, settings)
	if like.Local && like.Exact && !strings.Contains(settings, "VAULT_ADDR=") && env["BAO_ADDR"] == "" {
		variables += "VAULT_ADDR=https://127.0.0.1:8200\n"
	}
	like.Certain = (required || trigger == podspec.Main && !like.Local) && !otherAddress.MatchString(script)
	if env["AGENT_INJECT_VAULT_ADDR"] != "" {
		like.Labels = nil // the agents connect, and not the injector
	}
	if (usesCLI || trigger == podspec.Main && !isServer) && !(like.Local && otherAddress.MatchString(script)) {
		all = append(all, clientsIn(like, clientAddress, variables, settings)...)
	}
	return all
}

// isRequiredRequest reports whether a command is a request to Vault without which its action fails.
func isRequiredRequest(one podspec.Command) bool {
	text := strings.Join(one.Words, " ") + " "
	return one.Fatal && (cliRequest.MatchString(text) || clientAddress.MatchString(text))
}

// OwnClients returns the connections that these actions of the containers in Vault's pod make.
func (s *Start) OwnClients(triggers ...podspec.Trigger) (all []Client) {
	for _, c := range append(s.Sidecars(), s.Vault()) {
		for _, trigger := range triggers {
			name := fmt.Sprintf("the %s of container %s", trigger, c.Name)
			all = append(all, s.clientsOf(&s.Pod, c, trigger, Client{Object: name, Local: true})...)
		}
	}
	return all
}

// OtherClients returns the connections of the other workloads and custom resources in the manifests.
func (s *Start) OtherClients(ctx context.Context, t *target.Target) (all []Client) {
	helpers := readHelpers(ctx, t, "", clientResources)
	for _, h := range helpers {
		like := Client{Object: h.Kind + " " + h.Namespace + "/" + h.Name, Certain: true}
		found := h.declaredClients(like, helpers)
		if h.Namespace == s.Namespace {
			like.Labels = labels.Merge(nil, h.Spec.Template.Labels)
		}
		for _, c := range slices.Concat(h.pod.Spec.InitContainers, h.pod.Spec.Containers) {
			found = append(found, s.clientsOf(&h.pod, c, podspec.Main, like)...)
		}
		all = append(all, slices.DeleteFunc(found, func(c Client) bool { // a short name resolves in the client's namespace
			return c.Object == s.workloadName() || h.Namespace != s.Namespace && !strings.Contains(c.Host+".", "."+s.Namespace+".")
		})...)
	}
	return all
}

// Neighbors returns the other pods in Vault's namespace that connect to Vault, each with the port of Vault's pods.
func (s *Start) Neighbors(ctx context.Context, t *target.Target) (all []Client) {
	c := NewCluster(ctx, t.Client, t.Namespace)
	for _, client := range s.OtherClients(ctx, t) {
		if to, err := s.resolve(c, &Running{}, client.Host, client.Port); err == nil && client.Labels != nil {
			client.Port = to.port
			all = append(all, client)
		}
	}
	traits, _ := t.Traits(ctx)                              // they are known for manifests
	for _, u := range s.ReadUnsealers(ctx, t, traits).All { // its script may compute the addresses
		known := func(c Client) bool { return c.Object == u.Name }
		if u.Template.Namespace == s.Namespace && len(u.Template.Labels) > 0 && !slices.ContainsFunc(all, known) {
			all = append(all, Client{Object: u.Name, Port: t.Port(), Labels: u.Template.Labels})
		}
	}
	return all
}
