package nextstart

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/vault/api"
	"k8s.io/apimachinery/pkg/util/version"

	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
	"github.com/vaultproof/vaultproof/pkg/vault/vaulthcl"
)

// promotedWithin is how long after its start a pod may be a non-voter: it has to copy the data, and to stay healthy for
// autopilot's stabilization time.
const promotedWithin = 15 * time.Minute

// CheckTakeover verifies that each standby has what Vault loads only when it becomes active.
func (s *Start) CheckTakeover(ctx context.Context, live *Running, plugins Catalog, read Reader, now time.Time) Report {
	var r Report
	var devices map[string]*api.Audit
	if live.current().active {
		if err := read(func(c *api.Client) (err error) { devices, err = c.Sys().ListAuditWithContext(ctx); return err }); err != nil {
			r.skip(Audit, "the audit devices", vaultFailed("read sys/audit", err))
		}
	}
	s.checkStandbys(ctx, &r, live, devices, plugins, now)
	return r
}

func (s *Start) checkStandbys(ctx context.Context, r *Report, live *Running, devices map[string]*api.Audit, plugins Catalog, now time.Time) {
	active := live.current()
	if !active.active {
		r.skip(Settings, "the standbys", cmp.Or(active.err, errors.New("no pod is active")))
		return
	}
	if plugins.err != nil {
		r.skip(Plugins, "the plugin binaries", plugins.err)
	}
	if live.traits.Raft() && len(live.traits.Servers) == 0 {
		r.skip(Voters, "the voter status", cmp.Or(live.serversErr, errors.New("the Raft configuration is unknown")))
	}
	onActive := s.pluginProblemsOf(ctx, r, active, plugins)
	for i := range live.pods {
		standby := &live.pods[i]
		switch {
		case standby == active:
			continue
		case standby.err != nil:
			r.skip(Settings, "pod "+standby.pod.Name, standby.err)
			continue
		case standby.status.Sealed:
			r.Warn("pod %s is sealed, so it cannot become active until it is unsealed", standby.pod.Name)
		}
		checkAuditFiles(ctx, r, standby, devices)
		for j, problem := range s.pluginProblemsOf(ctx, r, standby, plugins) {
			if problem != "" && onActive != nil && onActive[j] == "" {
				r.fail("standby-lacks-plugin/"+plugins.plugins[j].name, Plugins, "pod "+standby.pod.Name, "could not start plugin %s after a failover, unlike the active pod: %s", plugins.plugins[j].name, problem)
			}
		}
		compareWithActive(r, standby, active)
		if server, found := serverOf(standby, live.traits.Servers); found && !server.Voter {
			if live.traits.MayHaveSpares() || now.Sub(standby.started()) < promotedWithin {
				r.Warn("pod %s is not a Raft voter, so it cannot become active until it is promoted", standby.pod.Name)
			} else {
				r.fail("standby-not-voter", Voters, "pod "+standby.pod.Name, "is not a Raft voter, so it cannot become active; find the reason with `vault operator raft autopilot state`")
			}
		} else if !standby.status.Sealed {
			r.Confirmed = append(r.Confirmed, standby.pod.Name)
		}
	}
}

// pluginProblemsOf returns nil if there are no plugins or the pod could not be checked.
func (s *Start) pluginProblemsOf(ctx context.Context, r *Report, pod *running, c Catalog) []string {
	if len(c.plugins) == 0 {
		return nil
	}
	dir, _ := pod.config.Setting("plugin_directory")
	if dir == "" && pod.hasConfig() {
		return slices.Repeat([]string{"it runs without a plugin_directory"}, len(c.plugins))
	}
	if dir == "" {
		dir, _ = s.stanzas().Setting("plugin_directory")
	}
	if !path.IsAbs(dir) || !podspec.Literal(dir) {
		r.skip(Plugins, "the plugin binaries", errors.New("the running plugin_directory is not known"))
		return nil
	}
	problems, err := pod.pluginProblems(ctx, dir, c.plugins)
	if err != nil {
		r.skip(Plugins, "the plugin binaries", err)
	}
	return problems
}

// probeWritable prints a line for each argument: "ok", "no directory" if a user other than root would have to create the
// directory, or else the path that keeps Vault from appending to that file. BusyBox's test ignores read-only mounts, so
// /proc/mounts is consulted too.
const probeWritable = `for f; do
  p=$f; while [ ! -e "$p" ] && [ "$p" != / ]; do p=${p%/*}; p=${p:-/}; done
  mode=rw; best=
  if [ -f "$p" ] || [ -d "$p" ]; then
    real=$(readlink -f "$p" 2>/dev/null) || real=$p
    while read -r _ at _ options _; do
      case "$real/" in "${at%/}"/*) if [ ${#at} -ge ${#best} ]; then best=$at; mode=${options%%,*}; fi ;; esac
    done </proc/mounts
  fi
  if [ "$mode" = ro ] || [ ! -w "$p" ]; then echo "$p"
  elif [ "$p" = "$f" ]; then if [ -d "$p" ]; then echo "$p"; else echo ok; fi
  elif [ ! -d "$p" ] || [ ! -x "$p" ]; then echo "$p"
  elif [ ! -d "${f%/*}/" ] && [ "$(id -u)" -gt 0 ]; then echo "no directory"
  else echo ok; fi
done`

// createsUsableDirectory reports whether Vault can use a directory that it creates for an audit file. It creates the
// directory with the mode of the file, and the default of 0600 lets only root enter it.
func createsUsableDirectory(device *api.Audit) bool {
	mode, err := strconv.ParseUint(device.Options["mode"], 8, 32)
	return err == nil && mode&0o300 == 0o300
}

// checkAuditFiles verifies, without writing, that a standby could open the files of the audit devices.
func checkAuditFiles(ctx context.Context, r *Report, standby *running, devices map[string]*api.Audit) {
	var names, files []string
	for _, name := range slices.Sorted(maps.Keys(devices)) {
		file := cmp.Or(devices[name].Options["file_path"], devices[name].Options["path"])
		if devices[name].Type == "file" && path.IsAbs(file) && !strings.HasPrefix(file, "/dev/std") && !strings.HasPrefix(file, "/proc/") {
			names, files = append(names, name), append(files, path.Clean(file))
		}
	}
	if len(files) == 0 {
		return
	}
	out, err := standby.shell(ctx, probeWritable, files...)
	lines := strings.Split(out, "\n")
	if err != nil || len(lines) != len(files)+1 {
		r.skip(Audit, "the audit files", execFailed(standby, err))
		return
	}
	var problems []string
	for i, file := range files {
		switch {
		case lines[i] == "ok":
		case lines[i] == "no directory":
			if !createsUsableDirectory(devices[names[i]]) {
				problems = append(problems, fmt.Sprintf("audit device %s cannot open %s, because %s does not exist", names[i], file, path.Dir(file)))
			}
		default:
			problems = append(problems, fmt.Sprintf("audit device %s cannot open %s, because %s is not writable", names[i], file, lines[i]))
		}
	}
	switch len(problems) {
	case 0:
	case len(devices):
		r.fail("standby-has-no-audit-device", Audit, "pod "+standby.pod.Name, "could not become active, because Vault requires one working audit device: %s", strings.Join(problems, "; "))
	default:
		r.fail("standby-loses-audit-records", Audit, "pod "+standby.pod.Name, "would lose audit records after a failover: %s", strings.Join(problems, "; "))
	}
}

// compareWithActive reports how Vault would differ after a failover.
func compareWithActive(r *Report, standby, active *running) {
	name := "pod " + standby.pod.Name
	own, ownErr := version.ParseGeneric(standby.status.Version)
	other, otherErr := version.ParseGeneric(active.status.Version)
	switch {
	case ownErr != nil || otherErr != nil:
	case own.LessThan(other):
		r.fail("standby-version-differs", Version, name, "runs Vault %s, and must not take over from the active pod, which runs %s", standby.status.Version, active.status.Version)
	case other.LessThan(own):
		r.Warn("%s runs Vault %s and the active pod runs %s, so the next failover upgrades Vault", name, standby.status.Version, active.status.Version)
	default: // versions differ in what they report
		if standby.status.Type != active.status.Type && (standby.status.Migration || active.status.Migration) {
			r.Warn("%s runs with seal %q and the active pod with %q, so the next failover continues a seal migration", name, standby.status.Type, active.status.Type)
		} else if standby.status.Type != active.status.Type {
			r.fail("standby-seal-differs", Seal, name, "runs with seal %q, but the active pod runs with %q", standby.status.Type, active.status.Type)
		}
	}
	if standby.status.StorageType != active.status.StorageType && standby.status.StorageType != "" && active.status.StorageType != "" {
		r.fail("standby-storage-differs", Storage, name, "runs on storage %q, but the active pod runs on %q", standby.status.StorageType, active.status.StorageType)
	}
	if standby.hasConfig() && active.hasConfig() {
		if found := differences(active.sharedSettings(), standby.sharedSettings()); len(found) > 0 {
			r.Warn("a failover to %s changes settings: %s", name, strings.Join(found, "; "))
		}
	}
}

// sharedSettings returns the pod's settings without its own name and addresses.
func (r *running) sharedSettings() vaulthcl.Attributes {
	settings := flatten(r.config)
	maps.DeleteFunc(settings, func(name, value string) bool {
		return strings.HasSuffix(name, "node_id") || strings.HasSuffix(name, "_addr") ||
			slices.ContainsFunc([]string{r.pod.Name, r.pod.Status.PodIP, r.pod.Status.HostIP}, func(own string) bool { return own != "" && strings.Contains(value, own) })
	})
	return settings
}
