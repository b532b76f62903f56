//go:build e2e && linux

package robustness

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/base/child"
)

const (
	vaultContainer, sidecarContainer = "vault", "bootstrap"
	// restartBackoff is the kubelet's on kind.
	restartBackoff = time.Second
	// searchPath also has the programs that prepare a container.
	searchPath = "PATH=/usr/sbin:/usr/bin:/sbin:/bin"
)

// container runs one container of a pod, in its own mount and PID namespaces.
type container struct {
	pod     *pod
	spec    corev1.Container
	process atomic.Pointer[child.Process]
	// excused means that the test has caused the next exit.
	excused atomic.Bool
}

// sandbox is a pod from its creation until its deletion.
type sandbox struct {
	containers map[string]*container
	delete     context.CancelFunc // ends the restarts
	workers    sync.WaitGroup
}

// create starts a new pod with the existing volume. The caller holds p.lifecycle.
func (p *pod) create() {
	w, spec := p.w, p.d.set.Spec.Template.Spec
	w.ok(os.RemoveAll(p.path("ephemeral")))
	p.d.api.create(p)
	for _, init := range spec.InitContainers {
		process := (&container{pod: p, spec: init}).start()
		if process == nil {
			return
		}
		<-process.Done()
		if !process.State().Success() {
			w.errorf("init container of %s: %s", p, process.State())
		}
	}
	ctx, cancel := context.WithCancel(context.Background())
	s := &sandbox{containers: map[string]*container{}, delete: cancel}
	for _, one := range spec.Containers {
		c := &container{pod: p, spec: one}
		s.containers[one.Name] = c
		c.start()
		s.workers.Go(func() { c.restartAlways(ctx) })
	}
	s.workers.Go(func() { p.probeReadiness(ctx) })
	p.sandbox.Store(s)
}

// destroy ends the pod, with its hooks or as a power failure does. The caller holds p.lifecycle.
func (p *pod) destroy(graceful bool) {
	s := p.sandbox.Load()
	if s == nil {
		return
	}
	s.delete()
	s.workers.Wait()
	p.d.api.terminate(p)
	var stops sync.WaitGroup
	for _, c := range s.containers {
		stops.Go(func() { c.stop(graceful) })
	}
	stops.Wait()
	p.ready.Store(false)
	p.sandbox.Store(nil)
	p.d.api.remove(p)
}

func (c *container) stop(graceful bool) {
	process := c.process.Load()
	if process == nil {
		return
	}
	if graceful && !process.Exited() {
		grace := time.Duration(*c.pod.d.set.Spec.Template.Spec.TerminationGracePeriodSeconds) * time.Second
		defer time.AfterFunc(grace, func() { _ = process.Kill() }).Stop()
		if c.spec.Lifecycle != nil {
			_, _ = c.exec(nil, c.spec.Lifecycle.PreStop.Exec.Command...) // the kubelet continues after an error
		}
		_ = process.Signal(syscall.SIGTERM) // it may have exited
		<-process.Done()
	}
	c.pod.w.ok(process.Kill())
}

func (c *container) restartAlways(ctx context.Context) {
	for process := c.process.Load(); process != nil; process = c.start() {
		select {
		case <-ctx.Done():
			return
		case <-process.Done():
		}
		c.pod.ready.Store(false)
		c.pod.w.logf("container %s of %s has ended: %s", c.spec.Name, c.pod, process.State())
		if c.spec.Name == sidecarContainer && !c.excused.Load() {
			c.pod.w.errorf("the sidecar of %s has exited by itself:\n%s", c.pod, child.Tail(c.log(), 1500))
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(restartBackoff):
		}
	}
}

func (c *container) log() string {
	return filepath.Join(c.pod.w.logs, c.pod.id()+"-"+c.spec.Name+".log")
}

// start returns nil if it has failed the test.
func (c *container) start() *child.Process {
	p, root := c.pod, c.pod.path("ephemeral", "root-"+c.spec.Name)
	if !p.w.ok(c.writeMounts(root)) {
		return nil
	}
	command := c.spec.Command
	if command == nil {
		command = append([]string{"/usr/local/bin/bootstrap"}, c.spec.Args...)
	}
	const enter = `mount --no-mtab --all --fstab "$0.fstab" && exec chroot "$0" "$@"`
	cmd := exec.Command("nsenter", append([]string{"--net=" + p.network(), "sh", "-c", enter, root}, command...)...)
	cmd.Env, cmd.SysProcAttr = c.env(), child.OwnMountsAndPIDs()
	// A new container cannot work without its files, unlike a running one.
	c.excused.Store(p.d.filesDamaged.Load())
	process, err := child.Start(cmd, c.log())
	if p.w.ok(err) {
		c.process.Store(process)
	}
	return process
}

// writeMounts creates the container's mount points, and lists its mounts in a file. They exist only in its namespace.
func (c *container) writeMounts(root string) error {
	p := c.pod
	binds := map[string]string{"/dev/null": "/dev/null", "/etc/hosts": p.path("hosts"), "/run/failpoints": p.path("failpoints")}
	if c.spec.Name == vaultContainer {
		binds["/bin/vault"], binds["/bin/sh"] = p.w.vault, "/bin/sh"
		libraries, _ := filepath.Glob("/lib*") // the pattern is valid
		for _, dir := range append(libraries, "/usr") {
			binds[dir] = dir
		}
	} else {
		binds["/usr/local/bin/bootstrap"], binds["/usr/local/bin/supervisor"] = p.w.bootstrap, p.w.supervisor
	}
	for _, mount := range c.spec.VolumeMounts {
		source := filepath.Join(p.volume(mount.Name), mount.SubPath)
		_ = os.MkdirAll(source, 0o700) // it may be a file
		binds[mount.MountPath] = source
	}
	table := "proc " + root + "/proc proc defaults\n"
	err := os.MkdirAll(root+"/proc", 0o700)
	for target, source := range binds {
		table += source + " " + root + target + " none bind\n"
		err = errors.Join(err, createLike(source, root+target))
	}
	return errors.Join(err, os.WriteFile(root+".fstab", []byte(table), 0o600))
}

// createLike creates an empty file or directory, on which source can be mounted.
func createLike(source, target string) error {
	info, err := os.Stat(source)
	if err != nil {
		return err
	}
	if info.IsDir() {
		return os.MkdirAll(target, 0o700)
	}
	return errors.Join(os.MkdirAll(filepath.Dir(target), 0o700), os.WriteFile(target, nil, 0o600))
}

func (c *container) env() []string {
	p := c.pod
	env := []string{searchPath, "HOSTNAME=" + p.name, "FAILPOINT_SOCKET=/run/failpoints/socket",
		"KUBERNETES_SERVICE_HOST=" + p.d.address(0), "KUBERNETES_SERVICE_PORT=443"}
	fields := map[string]string{"metadata.name": p.name, "metadata.namespace": namespace}
	var references []string
	for _, variable := range c.spec.Env {
		value, from := strings.NewReplacer(references...).Replace(variable.Value), variable.ValueFrom
		switch {
		case from == nil:
		case from.FieldRef != nil:
			value = fields[from.FieldRef.FieldPath]
		case from.ConfigMapKeyRef != nil:
			value = p.d.configMap(from.ConfigMapKeyRef.Name)[from.ConfigMapKeyRef.Key]
		case from.ResourceFieldRef != nil:
			value = fmt.Sprint(c.spec.Resources.Limits.Memory().Value())
		}
		references = append(references, "$("+variable.Name+")", value)
		env = append(env, variable.Name+"="+value)
	}
	return env
}

// exec does what `kubectl exec` does. It also keeps the output with the logs.
func (c *container) exec(stdin io.Reader, command ...string) (string, error) {
	target := []string{"--target", strconv.Itoa(c.process.Load().Pid), "--mount", "--net", "--pid", "--root", "--wd"}
	cmd := exec.Command("nsenter", append(target, command...)...)
	cmd.Env, cmd.Stdin = c.env(), stdin
	log, err := os.CreateTemp(c.pod.w.logs, c.pod.id()+"-"+time.Now().UTC().Format("150405")+"-exec-*.log")
	if err != nil {
		return "", err
	}
	defer log.Close()
	// nsenter stops when its child does, and resumes only if it is continued too.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	process, err := child.Start(cmd, log.Name())
	if err != nil {
		return "", err
	}
	defer time.AfterFunc(commandTimeout, func() { _ = process.Kill() }).Stop()
	<-process.Done()
	output, err := io.ReadAll(log)
	if !process.State().Success() {
		err = errors.New(process.State().String())
	}
	return string(output), err
}

// processes returns the IDs of the container's processes whose command line starts with a prefix.
func (c *container) processes(prefix string) (ids []int) {
	own, _ := os.Readlink(fmt.Sprintf("/proc/%d/ns/pid", c.process.Load().Pid)) // empty after its exit
	all, _ := filepath.Glob("/proc/[0-9]*")
	for _, dir := range all {
		theirs, _ := os.Readlink(dir + "/ns/pid")
		if own == "" || theirs != own {
			continue
		}
		line, _ := os.ReadFile(dir + "/cmdline")
		id, _ := strconv.Atoi(filepath.Base(dir))
		if strings.HasPrefix(strings.ReplaceAll(string(line), "\x00", " "), prefix) {
			ids = append(ids, id)
		}
	}
	return ids
}
