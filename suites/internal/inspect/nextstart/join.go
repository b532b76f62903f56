package nextstart

import (
	"cmp"
	"crypto/x509"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/vault/vaulthcl"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/assess"
)

const (
	joinAddress = "leader_api_addr"
	autoJoin    = "auto_join"
)

// joinsOf returns the retry_join blocks that have a destination.
func joinsOf(next stanzas) []vaulthcl.RetryJoin {
	return slices.DeleteFunc(vaulthcl.RetryJoins(next.EffectiveStorage()...), func(join vaulthcl.RetryJoin) bool {
		return join.LeaderAddress == "" && join.AutoJoin == ""
	})
}

func joinServerName(join vaulthcl.RetryJoin, u *url.URL) string {
	return cmp.Or(join.ServerName, u.Hostname())
}

// CheckJoin verifies that a pod that has lost its PVC would get a new one and join the Raft cluster.
func (s *Start) CheckJoin(c Cluster, live *Running, now time.Time) Report {
	var r Report
	c = c.reporting(&r)
	if len(live.pods) > 0 { // manifests do not show which classes the cluster has
		s.checkStorageClasses(&r, c)
	}
	next := s.stanzas()
	storage, only := next.OnlyStorage()
	joins := joinsOf(next)
	switch {
	case len(joins) == 0 && next.incomplete != nil:
		r.skip(Join, "retry_join", next.incomplete)
	case !only || storage.Type != raft:
		r.skip(Join, "retry_join", errors.New("the configuration does not have exactly one Raft storage stanza"))
	case storage.Attributes["retry_join"] != "":
		r.skip(Join, "retry_join", errors.New("it is a string instead of a block"))
	case len(joins) == 0 && s.joinsByScript():
		r.skip(Join, "the join", errors.New("a container of the pod appears to run it instead of retry_join"))
	case len(joins) == 0:
		r.Warn("%s has no retry_join, so a pod with an empty volume stays uninitialized until an operator runs `vault operator raft join`; add a retry_join block for each pod", storage.File.Name)
	default:
		s.checkJoins(&r, c, next, live, storage.File.Name, now)
		joinsOwnPods := func(join vaulthcl.RetryJoin) bool { _, _, err := s.joinDestination(c, live, join); return err == nil }
		nonVoter := s.SettingOf(storage, "retry_join_as_non_voter") // any value of the variable is true
		if (!nonVoter.InFile && nonVoter.Value != "" || storage.Enabled("retry_join_as_non_voter")) && s.workload.replicas > 1 && slices.ContainsFunc(joins, joinsOwnPods) {
			r.failFor(noVoters, Join, storage.File.Name, "retry_join_as_non_voter applies to every pod that joins, so the first pod remains the only voter, and no other can replace it")
		}
	}
	if len(live.pods) == 0 && len(r.Defects) == 0 && storage.Type == raft && s.workload.replicas > 1 {
		s.warnAboutFirstJoin(&r, next)
	}
	return r
}

var joinsRaft = regexp.MustCompile(`raft[ /-]join|--raft\b`)

func (s *Start) joinsByScript() bool {
	return slices.ContainsFunc(slices.Concat(s.Spec.Containers, s.Spec.InitContainers), func(c corev1.Container) bool { return joinsRaft.MatchString(s.Script(c)) })
}

// checkJoins requires one working retry_join block for each pod that leads to another pod. Vault tries them all.
func (s *Start) checkJoins(r *Report, c Cluster, next stanzas, live *Running, where string, now time.Time) {
	var reachable, unverified, broken []string
	var cause conformance.Cause
	peers := sync.OnceValue(func() Report { return s.CheckPeers(c, live) })
	certain := next.incomplete == nil && !s.joinsByScript()
	destinationsKnown := certain
	for _, join := range joinsOf(next) {
		name := "retry_join with auto_join" // whose value may contain a credential
		if u, err := url.Parse(join.LeaderAddress); err == nil && join.LeaderAddress != "" {
			name = "retry_join " + u.Redacted()
		} else if err != nil {
			name = "retry_join"
		}
		pods, err := s.tryJoin(c, next, live, join, now)
		switch {
		case errors.Is(err, errUnknown):
			_, to, noDestination := s.joinDestination(c, live, join)
			certain, destinationsKnown = false, destinationsKnown && noDestination == nil
			unverified = append(unverified, to.pods...)
			warning := fmt.Sprintf("%s: %s %v", where, name, err)
			r.NotTested("%s", warning)
			r.Unverified = append(r.Unverified, warning)
		case err != nil:
			broken, cause = append(broken, name+": "+err.Error()), cmp.Or(joinCause(err, peers), cause)
		default:
			reachable = append(reachable, pods...)
		}
	}
	var stranded []string
	for _, pod := range s.pods() {
		isOther := func(name string) bool { return name != pod.Name }
		switch {
		case slices.ContainsFunc(reachable, isOther):
			r.Confirmed = append(r.Confirmed, pod.Name)
		case !slices.ContainsFunc(unverified, isOther):
			stranded = append(stranded, pod.Name)
		}
	}
	problems := strings.Join(broken[:min(len(broken), 3)], "; ")
	switch {
	case certain && len(stranded) > 0 && len(broken) > 0:
		r.failFor(cause, Join, where, "with an empty volume, %s could not join the Raft cluster: %s", strings.Join(stranded, ", "), problems)
	case destinationsKnown && len(stranded) > 0 && len(broken) == 0:
		r.Warn("%s: retry_join names no other pod than %s, which therefore cannot join with an empty volume; add a retry_join block for each pod", where, strings.Join(stranded, ", "))
	case len(broken) > 0:
		r.Warn("%s: %d of %d retry_join blocks cannot work: %s", where, len(broken), len(joinsOf(next)), problems)
	}
}

// joinCause returns the cause of a failed join; the zero value if it has no name. A problem that also breaks the cluster
// address shares its cause, so that it is one finding.
func joinCause(err error, peers func() Report) conformance.Cause {
	switch {
	case errors.Is(err, errNoClientCert):
		return noClientCert
	case errors.Is(err, errNotPEM):
		return joinWithoutPEM
	case errors.Is(err, errProxyOnly):
		return joinDenied
	case errors.Is(err, errNoSuchPod):
		return joinsUnknownPod
	case errors.Is(err, errNoClusterDNS):
		return noClusterDNS
	case slices.ContainsFunc(peers().Defects, func(d assess.Defect) bool {
		return d.Cause.ID == unreachableAddress.ID && strings.HasSuffix(d.What, err.Error())
	}):
		return legacy(unreachableAddress)
	}
	return conformance.Cause{}
}

var (
	errNoClientCert = errors.New("it presents no client certificate, but the listener sets tls_require_and_verify_client_cert")
	errProxyOnly    = errors.New("proxy_protocol_behavior is deny_unauthorized, and proxy_protocol_authorized_addrs has no network for the pods")
	errNoSuchPod    = errors.New("no StatefulSet in the manifests has a pod with that name")
	errNotPEM       = errors.New("must be PEM text")
	// pathOrBase64 matches a path and the base64 of PEM text, whose capitals do not make them placeholders.
	pathOrBase64 = regexp.MustCompile(`^(@?/[\w./-]+|LS0tLS1CRUdJTi[\w+/=\s]+)$`)
	// singleHosts matches a list of IPv4 addresses, which cannot cover pods whose addresses change.
	singleHosts = regexp.MustCompile(`^([\d.]+(/32)?[, ]*)+$`)
	// podHost matches the DNS name of a pod, with its StatefulSet, its Service and its namespace.
	podHost = regexp.MustCompile(`^([\w-]+)-\d+\.([\w-]+)(?:\.([\w-]+))?`)
)

func deniesDirect(l vaulthcl.Listener) bool {
	return l.Attributes["proxy_protocol_behavior"] == "deny_unauthorized"
}

// warnAboutFirstJoin reports what may keep new pods from forming one cluster. A running cluster disproves it.
func (s *Start) warnAboutFirstJoin(r *Report, next stanzas) {
	if all := vaulthcl.TCPListeners(next.Listeners); len(all) == 1 && deniesDirect(all[0]) && !strings.Contains(all[0].Attributes["proxy_protocol_authorized_addrs"], "/0") {
		r.Warn("%s: proxy_protocol_behavior is deny_unauthorized, so no pod can join unless proxy_protocol_authorized_addrs includes the pod network; use allow_authorized", all[0].File.Name)
	}
	for _, c := range slices.Concat(s.Spec.InitContainers, s.Spec.Containers) {
		if s.initializesEveryPod(c) {
			r.Warn("container %s runs operator init in each of the %d pods, so a pod with an empty volume can start a separate Vault; initialize only from one pod or a Job", c.Name, s.workload.replicas)
		}
	}
}

// tryJoin returns the pods that a retry_join block can connect to.
func (s *Start) tryJoin(c Cluster, next stanzas, live *Running, join vaulthcl.RetryJoin, now time.Time) ([]string, error) {
	u, to, err := s.joinDestination(c, live, join)
	if err = cmp.Or(s.invalidPEM(join), err); err != nil {
		return nil, err
	}
	// The peers are the running pods, or else pods of the same template.
	listeners, known := tcpListeners(next.Listeners)
	l, found := ListenerOn(listeners, to.port, false)
	if live.current().err == nil && to.port == live.traits.Port {
		l.Plaintext, l.Loopback, found, known = live.traits.Plaintext, false, true, true
	}
	switch {
	case !known || !found && next.incomplete != nil:
		return nil, fmt.Errorf("%w: the listeners are configured at startup", errUnknown)
	case !found:
		return nil, fmt.Errorf("Vault has no listener on port %d", to.port)
	}
	client := Client{TLS: u.Scheme == "https", ServerName: joinServerName(join, u), Anonymous: !join.Has(joinTLS.cert) && !join.Has("leader_client_cert")}
	switch err := s.Rejects(c, live.traits, l, client); {
	case errors.Is(err, errNoClientCert):
		return nil, fmt.Errorf("%w; set %s", err, joinTLS.cert)
	case errors.As(err, new(nameError)):
		return nil, fmt.Errorf("%w; set leader_tls_servername to one of its dnsNames, or add the name there", err)
	case err != nil, l.Plaintext:
		return to.pods, err
	}
	chain, _ := s.nextChain(next, to.port)
	var pods []string
	for _, pod := range to.pods {
		peer := chain
		if served := live.named(pod).chain; len(served) > 0 && to.port == live.traits.Port {
			peer = served
		}
		if err = s.verifyPeer(peer, join, joinServerName(join, u), now); err == nil {
			pods = append(pods, pod)
		}
	}
	if len(pods) == 0 {
		return nil, err
	}
	return pods, nil
}

// invalidPEM reports a setting that takes PEM text and has something else. It omits the value, which may be a key.
func (s *Start) invalidPEM(join vaulthcl.RetryJoin) error {
	if strings.HasPrefix(join.LeaderAddress, "http:") || join.Attributes["auto_join_scheme"] == "http" {
		return nil
	}
	for _, file := range []string{joinTLS.ca, joinTLS.cert, joinTLS.key} {
		setting := strings.TrimSuffix(file, "_file")
		value := join.Attributes[setting]
		final := (podspec.Literal(value) || pathOrBase64.MatchString(value)) && !s.substitutes(value)
		if value != "" && final && !strings.Contains(value, pemStart) && !join.Has(file) { // the file takes precedence
			return fmt.Errorf("%s %w; for a path, use %s", setting, errNotPEM, file)
		}
	}
	return nil
}

var autoJoinArgument = regexp.MustCompile(`(\w+)=("[^"]*"|\S+)`)

func (s *Start) joinDestination(c Cluster, live *Running, join vaulthcl.RetryJoin) (*url.URL, destination, error) {
	if join.LeaderAddress == "" {
		return s.autoJoinDestination(join)
	}
	if !podspec.Literal(join.LeaderAddress) {
		return nil, destination{}, fmt.Errorf("%w: the address is filled in at startup", errUnknown)
	}
	u, err := url.Parse(join.LeaderAddress)
	if err != nil || u.Hostname() == "" || u.Scheme != "http" && u.Scheme != "https" {
		return nil, destination{}, errors.New("the address is not an http or https URL")
	}
	if vaulthcl.IsLoopback(u.Hostname()) {
		return nil, destination{}, errors.New("it is a loopback address")
	}
	if m := podHost.FindStringSubmatch(u.Hostname()); m != nil && len(live.pods) == 0 && m[1] != s.workload.Name && m[2] == s.workload.service &&
		(m[3] == s.Namespace || m[3] == "" && m[2] != s.Namespace) && apierrors.IsNotFound(c.statefulSet(m[1])) {
		return nil, destination{}, errNoSuchPod
	}
	port, _ := strconv.Atoi(cmp.Or(u.Port(), map[string]string{"http": "80", "https": "443"}[u.Scheme]))
	to, err := s.resolve(c, live, u.Hostname(), port)
	return u, to, err
}

// AutoJoinArguments returns the key=value pairs of auto_join. They may contain a credential.
func AutoJoinArguments(join vaulthcl.RetryJoin) map[string]string {
	arguments := map[string]string{}
	for _, match := range autoJoinArgument.FindAllStringSubmatch(join.AutoJoin, -1) {
		arguments[match[1]] = strings.Trim(match[2], `"`)
	}
	return arguments
}

// autoJoinDestination evaluates the Kubernetes provider, which connects to the IP addresses of the selected pods.
func (s *Start) autoJoinDestination(join vaulthcl.RetryJoin) (*url.URL, destination, error) {
	arguments := AutoJoinArguments(join)
	selector, err := labels.ConvertSelectorToLabelsMap(arguments["label_selector"])
	if arguments["provider"] != "k8s" || err != nil || !podspec.Literal(join.AutoJoin) || arguments["kubeconfig"] != "" || cmp.Or(arguments["namespace"], "default") != s.Namespace {
		return nil, destination{}, fmt.Errorf("%w: only a label selector in Vault's namespace is evaluated", errUnknown)
	}
	var to destination
	to.port, _ = strconv.Atoi(cmp.Or(join.Attributes["auto_join_port"], "8200"))
	for _, pod := range s.pods() {
		if len(selector) == 0 || selects(selector, pod) { // unlike that of a Service, an empty selector matches all
			to.pods = append(to.pods, pod.Name)
		}
	}
	if len(to.pods) == 0 {
		return nil, to, fmt.Errorf("label_selector %q selects no Vault pod", arguments["label_selector"])
	}
	return &url.URL{Scheme: cmp.Or(join.Attributes["auto_join_scheme"], "https"), Host: podIP}, to, nil
}

// stockImage matches the images that are known to trust only public CAs.
var stockImage = regexp.MustCompile(`^((docker\.io/)?hashicorp/vault(-enterprise)?|(quay\.io/|ghcr\.io/|docker\.io/)?openbao/openbao)[:@]`)

// verifyPeer verifies a peer's certificate as a joining pod does.
func (s *Start) verifyPeer(chain []*x509.Certificate, join vaulthcl.RetryJoin, name string, now time.Time) error {
	switch {
	case len(chain) == 0:
		return fmt.Errorf("%w: the listener's certificate cannot be read", errUnknown)
	case !podspec.Literal(name) || name == podIP && len(chain[0].IPAddresses) > 0:
		return fmt.Errorf("%w: the server name is known only at startup", errUnknown)
	case name == podIP:
		return errors.New("the certificate is not valid for the pods' IP addresses; set leader_tls_servername")
	case chain[0].VerifyHostname(name) != nil:
		return fmt.Errorf("the certificate is not valid for %s; add that name to it, or set leader_tls_servername", name)
	}
	ca, source := []byte(join.Attributes["leader_ca_cert"]), "leader_ca_cert"
	if join.Attributes[joinTLS.ca] != "" {
		f, err := s.FileAt(join.Attributes[joinTLS.ca])
		if err != nil || len(parseChain(f.Data)) == 0 { // CheckFiles reports a missing or invalid file
			return fmt.Errorf("%w: %s cannot be read", errUnknown, join.Attributes[joinTLS.ca])
		}
		ca, source = f.Data, f.Name()
	} else if len(ca) > 0 && len(parseChain(ca)) == 0 {
		return fmt.Errorf("%w: %s is filled in at startup", errUnknown, source)
	}
	switch err := verifyChain(chain, ca, now); {
	case err == nil:
		return nil
	case len(ca) > 0:
		return fmt.Errorf("the CA in %s rejects the certificate: %s", source, bounded.Sentence(err))
	case s.mayTrustOtherCAs():
		return fmt.Errorf("%w: it has no %s, so the image must trust the certificate's CA", errUnknown, joinTLS.ca)
	}
	return fmt.Errorf("the certificate is not from a public CA, and the block has no %s", joinTLS.ca)
}

func (s *Start) mayTrustOtherCAs() bool {
	roots := s.Variable("SSL_CERT_FILE", "SSL_CERT_DIR")
	return !stockImage.MatchString(s.Vault().Image) || roots.Name != "" || roots.Err != nil || s.scriptsMention("cert") || mountsRoots(s.Vault())
}

// mountsRoots reports whether a volume may replace the CAs of an image.
func mountsRoots(c corev1.Container) bool {
	return slices.ContainsFunc(c.VolumeMounts, func(m corev1.VolumeMount) bool { return strings.HasPrefix(m.MountPath, "/etc/") })
}

// checkStorageClasses verifies that the PVCs of the StatefulSet could be provisioned again. A class that does not exist
// is valid for volumes that an administrator creates, so it is a defect only if the current volume was provisioned.
func (s *Start) checkStorageClasses(r *Report, c Cluster) {
	if len(s.workload.claims) == 0 || s.workload.replicas == 0 {
		return
	}
	classes, err := c.storageClasses()
	if err != nil {
		r.skip(Volumes, "the StorageClass", requestFailed("list storageclasses", err))
		return
	}
	for _, template := range s.workload.claims {
		name := template.Spec.StorageClassName
		if beta, has := template.Annotations[corev1.BetaStorageClassAnnotation]; has {
			name = &beta
		}
		if name != nil && *name == "" || slices.ContainsFunc(classes, func(class storagev1.StorageClass) bool {
			return name != nil && class.Name == *name || name == nil && isDefault(class)
		}) {
			continue
		}
		problem := "names no StorageClass, and the cluster has no default"
		if name != nil {
			problem = fmt.Sprintf("names StorageClass %s, which does not exist", *name)
		}
		claim, err := c.claim(template.Name + "-" + s.pods()[0].Name)
		if err != nil && !apierrors.IsNotFound(err) {
			r.skip(Volumes, "the StorageClass", requestFailed("get persistentvolumeclaims", err))
		}
		if err == nil && claim.Annotations["volume.kubernetes.io/storage-provisioner"]+claim.Annotations["volume.beta.kubernetes.io/storage-provisioner"] != "" {
			r.fail("claim-not-provisioned/"+template.Name, Volumes, s.workloadName(), "volumeClaimTemplate %s %s, so a new PVC would stay Pending", template.Name, problem)
		} else if err == nil || len(classes) > 0 {
			r.Warn("%s: volumeClaimTemplate %s %s, so a new PVC stays Pending until an administrator creates a PersistentVolume", s.workloadName(), template.Name, problem)
		}
	}
}

func isDefault(class storagev1.StorageClass) bool {
	return class.Annotations["storageclass.kubernetes.io/is-default-class"] == "true" || class.Annotations["storageclass.beta.kubernetes.io/is-default-class"] == "true"
}
