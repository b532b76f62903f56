package backup

import (
	"context"
	"path"
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/vaultaddr"
)

// Vault describes the Vault whose backups are wanted.
type Vault struct {
	vaultaddr.Names
	// Storage is the type of its storage, such as raft.
	Storage string
	// Pods are its pods. There is at least one.
	Pods []corev1.Pod
	// Claims are the PVCs that hold its data.
	Claims []string
}

var (
	// saveCall matches the command that saves a snapshot, and the same in common client libraries.
	saveCall = regexp.MustCompile(`raft[\s\\]+snapshot[\s\\]+(-\S+[\s\\]+)*save|take_raft_snapshot|RaftSnapshot(WithContext)?\(`)
	// snapshotCall also matches the path in the HTTP API, which a restore and a policy have too.
	snapshotCall = regexp.MustCompile(saveCall.String() + `|storage/raft/snapshot($|[^-\w])`)
	// dumpCalls match the backup tools of external storage, by storage type.
	dumpCalls = map[string]*regexp.Regexp{
		"postgresql": regexp.MustCompile(`pg_dump|pg_basebackup`),
		"mysql":      regexp.MustCompile(`mysqldump|mariadb-dump`),
		"consul":     regexp.MustCompile(`consul\s+snapshot\s+(save|agent)`),
		"etcd":       regexp.MustCompile(`etcdctl\s.*snapshot\s+save`),
		"mongodb":    regexp.MustCompile(`mongodump`),
	}
	copyCall = regexp.MustCompile(`\b(tar|rsync|rclone|restic|borg|kopia)\b`)
	// readsFiles are the localPrograms that can copy a mounted volume.
	readsFiles = strings.Fields(`cat cp find xargs tar gzip xz zstd gpg age curl wget`)
	// readsStorage are those that can read a storage other than Raft.
	readsStorage = strings.Fields(`consul etcdctl pg_dump pg_basebackup mysqldump mariadb-dump mongodump curl wget`)
	// printed matches comments and lines that only print text.
	printed = regexp.MustCompile(`(?m)^\s*(#.*|(echo|printf)\s[^|;&$\n]*)$`)

	mentionsVault = regexp.MustCompile(`(?i)(^|[^a-z])(vault|openbao|bao|raft)($|[^a-z])`)
	namesBackup   = regexp.MustCompile(`(?i)snapshot|backup`)
	// namesUpkeep matches workloads that handle existing backups, or that back up only the unseal keys.
	namesUpkeep = regexp.MustCompile(`(?i)restore|drill|prune|clean|retention|verif|check|renew|token|key`)

	addressSetting = regexp.MustCompile(`(?i)(?:(?:VAULT|BAO)_(?:ADDR|ADDRESS|URL)|-address)[= ]["']?(https?://\S+)`)
	kubectlExec    = regexp.MustCompile(`(?:kubectl|oc)\s[^\n|;]*\bexec\b[^\n|;]*`)
	namespaceFlag  = regexp.MustCompile(`\s(?:-n|--namespace)[=\s]+["']?([a-z0-9-]+)`)
	podName        = regexp.MustCompile(`[\s/]([a-z][a-z0-9-]*-\d+)\s`)
)

// workload is a pod template, with the ConfigMaps that it uses.
type workload struct {
	namespace, name string
	spec            corev1.PodSpec
	// commands includes the scripts that they run. settings has the variables as NAME=value, and the mounted files.
	commands, settings string
	// pod has the contents of the ConfigMaps, if they were read.
	pod podspec.Pod
}

// containers includes init containers, which often take the snapshot that the main container uploads.
func (w workload) containers() []corev1.Container {
	return slices.Concat(w.spec.InitContainers, w.spec.Containers)
}

// names returns the names of the workload and its images.
func (w workload) names() []string {
	names := []string{w.name}
	for _, c := range w.containers() {
		image, _, _ := strings.Cut(path.Base(c.Image), ":")
		names = append(names, image)
	}
	return names
}

// load reads the commands and settings. It never reads a Secret. Outside Vault's namespace, it reads ConfigMaps only if
// the workload itself mentions Vault or a backup.
func (w *workload) load(ctx context.Context, client kubernetes.Interface, vaultNamespace string) (err error) {
	var commands, settings []string
	for _, c := range w.containers() {
		commands = append(commands, strings.Join(slices.Concat(c.Command, c.Args), " "))
		for _, variable := range c.Env {
			settings = append(settings, variable.Name+"="+variable.Value)
		}
	}
	defer func() {
		w.commands, w.settings = printed.ReplaceAllString(strings.Join(commands, "\n"), ""), strings.Join(settings, "\n")
	}()
	own := strings.Join(slices.Concat(w.names(), commands, settings), "\n")
	if w.namespace != vaultNamespace && !mentionsVault.MatchString(own) && !namesBackup.MatchString(own) {
		return nil
	}
	w.pod.Namespace, w.pod.Spec = w.namespace, w.spec
	pod := &w.pod
	err = pod.Read(ctx, client, podspec.ConfigMap, podspec.References(w.spec, w.namespace))
	for _, c := range w.containers() {
		for _, v := range pod.Variables(c) {
			if v.Source.Kind == podspec.ConfigMap {
				settings = append(settings, v.Name+"="+v.Value)
			}
		}
	}
	var files []podspec.File
	for _, volume := range w.spec.Volumes {
		mounted, _ := pod.VolumeFiles(volume)
		for _, f := range mounted {
			files, settings = append(files, f), append(settings, string(f.Data))
		}
	}
	// Workloads often share one ConfigMap of scripts, so only a script that a command names counts as run.
	commands = []string{podspec.WithScripts(strings.Join(commands, "\n"), files)}
	return err
}

// activity is what a workload does for the backups of a Vault.
type activity int

const (
	unrelated activity = iota
	// idle is a workload that resembles a backup, but whose commands make none.
	idle
	takesSnapshots
	copiesStorage
)

// namedBackup reports whether the name of the workload or of an image suggests a backup, and also matches a pattern, if
// one is given.
func (w workload) namedBackup(also *regexp.Regexp) bool {
	return !namesUpkeep.MatchString(w.name) && slices.ContainsFunc(w.names(), func(name string) bool {
		return namesBackup.MatchString(name) && (also == nil || also.MatchString(name))
	})
}

// activityOf determines whether a workload backs up this Vault. If it backs up a Vault at an address that is not known
// as this one, it returns that host. A name counts only if the commands do not show what the workload does.
func (v Vault) activityOf(w workload) (_ activity, otherHost string) {
	local := w.namespace == v.Namespace
	if !snapshotCall.MatchString(w.commands) {
		for storage, call := range dumpCalls {
			if !call.MatchString(w.commands) {
				continue
			}
			if storage == v.Storage && local && mentionsVault.MatchString(w.name+" "+w.commands+" "+w.settings) {
				return copiesStorage, ""
			}
			return unrelated, "" // it may use Vault for its credentials
		}
		if local && mountsClaim(w.spec.Volumes, v.Claims) && (w.namedBackup(nil) || copyCall.MatchString(w.commands)) {
			return v.unlessIdle(w, copiesStorage), ""
		}
		if !w.namedBackup(mentionsVault) && !(local && w.namedBackup(nil) && addressSetting.MatchString(w.settings)) {
			return unrelated, ""
		}
	}
	if strings.Contains(w.name, "restore") && !saveCall.MatchString(w.commands) { // it uploads a snapshot to the same API path
		return unrelated, ""
	}
	ours, otherHost := v.addressedBy(w)
	does := v.unlessIdle(w, takesSnapshots)
	switch {
	case !ours && does == idle:
		return unrelated, ""
	case !ours:
		return unrelated, otherHost
	case does == takesSnapshots && v.Storage != "raft" && !snapshotCall.MatchString(w.commands):
		return copiesStorage, ""
	}
	return does, ""
}

// unlessIdle returns what a workload appears to do, unless all its commands are known, and none can save Vault's data.
func (v Vault) unlessIdle(w workload, apparent activity) activity {
	calls, known := localCalls(w.pod)
	hasData := w.namespace == v.Namespace && mountsClaim(w.spec.Volumes, v.Claims)
	maySave := func(call podspec.Call) bool {
		switch program := call.Program(); {
		case program == "echo", program == "printf":
			return false
		case hasData && slices.Contains(readsFiles, program), v.Storage != "raft" && slices.Contains(readsStorage, program):
			return true
		}
		// Vault Agent and a storage migration do what their configuration specifies.
		return snapshotCall.MatchString(call.Text) || slices.Contains(call.Words, "agent") || slices.Contains(call.Words, "migrate")
	}
	if !known || slices.ContainsFunc(calls, maySave) {
		return apparent
	}
	for _, c := range w.containers() { // a command may take its arguments from a variable
		for _, variable := range w.pod.Variables(c) {
			if snapshotCall.MatchString(variable.Value) {
				return apparent
			}
		}
	}
	return idle
}

// mountsClaim reports whether one of the volumes is one of the PVCs.
func mountsClaim(volumes []corev1.Volume, claims []string) bool {
	return slices.ContainsFunc(volumes, func(v corev1.Volume) bool {
		return v.PersistentVolumeClaim != nil && slices.Contains(claims, v.PersistentVolumeClaim.ClaimName)
	})
}

// addressedBy uses the most specific evidence of which Vault a workload connects to.
func (v Vault) addressedBy(w workload) (ours bool, otherHost string) {
	has := func(host string) bool { return v.Has(host, w.namespace) }
	if exec := kubectlExec.FindString(w.commands); exec != "" {
		namespace := w.namespace
		if flag := namespaceFlag.FindStringSubmatch(exec); flag != nil {
			namespace = flag[1]
		}
		pod := podName.FindStringSubmatch(namespaceFlag.ReplaceAllString(exec, ""))
		return namespace == v.Namespace && (pod == nil || slices.ContainsFunc(v.Pods, func(p corev1.Pod) bool { return p.Name == pod[1] })), ""
	}
	text := w.commands + "\n" + w.settings
	var configured []string
	for _, match := range addressSetting.FindAllStringSubmatch(text, -1) {
		configured = append(configured, vaultaddr.Hosts(match[1])...)
	}
	configured = slices.DeleteFunc(configured, func(host string) bool { return strings.HasPrefix(host, "$") && !has(host) })
	switch {
	case slices.ContainsFunc(configured, has):
		return true, ""
	case len(configured) > 0:
		return false, configured[0]
	}
	hosts := vaultaddr.Hosts(text)
	if slices.ContainsFunc(hosts, has) {
		return true, ""
	}
	if i := slices.IndexFunc(hosts, func(host string) bool { return strings.Contains(text, host+":8200") && !strings.HasPrefix(host, "$") }); i >= 0 {
		return false, hosts[i]
	}
	return w.namespace == v.Namespace, "" // the address is in a Secret or in the image
}
