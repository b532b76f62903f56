package places

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target"
)

// containersPlace is the report's name for the contents of Vault's containers.
const containersPlace = "processes and files of Vault's containers"

// execTimeout bounds one script in one container.
const execTimeout = 60 * time.Second

// container identifies a container to inspect.
type container struct{ namespace, pod, name string }

func (c container) String() string { return c.namespace + "/" + c.pod + "/" + c.name }

// execFunc runs a shell script in a container and copies its output.
type execFunc func(ctx context.Context, in container, script string, out io.Writer) error

const (
	// processesScript prints the environment, command line and open files of all processes visible in a container.
	// Only PID 1 must be readable; the others come and go.
	processesScript = `cat /proc/1/environ /proc/1/cmdline || exit 1
for dir in /proc/[0-9]*; do cat "$dir/environ" "$dir/cmdline"; ls -l "$dir/fd"; done 2>/dev/null
exit 0`

	// filesScript prints the files outside volumes that were written since the pod started: a token left by "vault
	// login", a shell history, a snapshot. Each file is preceded by its size, a space, its name and a zero byte.
	// UBI-based images have neither find nor tar. The kubelet creates /etc/hostname when it creates the pod. A file that
	// the container's user cannot read was not written by that user. A file that shrinks meanwhile is padded with zeros.
	// Some shells compare whole seconds, so a file of the same age counts.
	filesScript = `[ -e /etc/hostname ] || { echo "there is no /etc/hostname, which is as old as the pod" >&2; exit 1; }
mounts=:$(while read -r _ _ _ _ at _; do printf '%s:' "$at"; done </proc/self/mountinfo) || exit 1
show() {
  for f in "$1"/* "$1"/.[!.]* "$1"/..?*; do
    case $mounts in *":$f:"*) continue ;; esac
    if [ -L "$f" ]; then
      continue
    elif [ -d "$f" ]; then
      show "$f"
    elif [ -f "$f" ] && [ -r "$f" ] && ! [ /etc/hostname -nt "$f" ] && size=$(wc -c <"$f"); then
      printf '%s %s\0' "$size" "$f"
      { cat "$f"; cat /dev/zero; } 2>/dev/null | head -c "$size" || exit 1
    fi
  done
}
shown=:
home=${HOME%/}
for root in "${home:-/tmp}" /dev/shm /tmp ""; do
  case $shown in *":$root:"*) continue ;; esac
  show "$root"
  shown=$shown$root: mounts=$mounts$root:
done`

	// volumesScript is like filesScript for the writable volumes on disk and for its arguments. A volume outlives the pod,
	// so the age of a file does not matter. It skips Vault's encrypted storage, prints the first 256 KiB of a file, and
	// fails after 500 files.
	volumesScript = `mounts=: volumes= left=500
while read -r _ at type options _; do
  mounts=$mounts$at:
  case $at in / | /proc* | /sys* | /dev*) continue ;; esac
  case $type,$options in tmpfs,* | ramfs,*) ;; *,rw*) volumes="$volumes $at" ;; esac
done </proc/self/mounts || exit 1
show() {
  if [ -L "$1" ] || [ ! -r "$1" ]; then
    return 0
  elif [ -d "$1" ]; then
    for f in "$1"/* "$1"/.[!.]*; do
      case $mounts in *":$f:"*) continue ;; esac
      case ${f##*/} in
      vault.db | raft.db) continue ;;
      auth | audit | core | logical | sys) [ -e "$1/core/_keyring" ] && continue ;;
      esac
      show "$f"
    done
  elif [ -f "$1" ] && size=$(head -c 262144 "$1" | wc -c); then
    [ $((left -= 1)) -ge 0 ] || { echo "only the first 500 files were searched" >&2; exit 1; }
    printf '%d %s\0' $size "$1"
    cat "$1" /dev/zero 2>/dev/null | head -c $size || exit 1
  fi
}
for dir; do case $mounts in *":$dir:"*) ;; *) show "$dir" ;; esac; done
for dir in $volumes; do show "$dir"; done
exit 0`
)

// VolumeFiles visits the files on the volumes of a pod's Vault container, in its /tmp and in its home directory.
func VolumeFiles(ctx context.Context, t *target.Target, pod string, visit Visit) error {
	return byExec(t).stream(ctx, container{t.Namespace, pod, t.Container}, `set -- /tmp "${HOME%/}"; `+volumesScript,
		func(out io.Reader) error { return eachFile(out, "", visit) })
}

// containers searches the Vault container of every pod, and the planted container. Sidecars rarely have a shell; the
// memory of the bootstrap sidecar is searched in the lab.
func containers(opts Options, planted *control) Source {
	execute := opts.execFunc
	if execute == nil {
		execute = byExec(opts.Target)
	}
	return Source{Name: containersPlace, Each: func(ctx context.Context, visit Visit) error {
		pods, err := opts.Target.Pods(ctx)
		if err != nil {
			return err
		}
		var all []container
		for _, p := range pods {
			all = append(all, container{p.Namespace, p.Name, opts.Target.Container})
		}
		if planted != nil {
			all = append(all, container{opts.Target.Namespace, planted.name, controlContainer})
		}
		var errs []error
		for _, c := range all {
			files := func(out io.Reader) error { return eachFile(out, filesOf(c), visit) }
			errs = append(errs,
				execute.stream(ctx, c, processesScript, func(out io.Reader) error { return visit("the processes of "+c.String(), out) }),
				execute.stream(ctx, c, filesScript, files), execute.stream(ctx, c, volumesScript, files))
			if ctx.Err() != nil {
				return ctx.Err()
			}
		}
		return errors.Join(errs...)
	}}
}

// filesOf returns the name prefix of the files in a container.
func filesOf(c container) string { return "the files of " + c.String() + ": " }

// eachFile visits the files that filesScript prints.
func eachFile(printed io.Reader, prefix string, visit Visit) error {
	reader := bufio.NewReader(printed)
	for {
		header, err := reader.ReadString(0)
		if errors.Is(err, io.EOF) && header == "" {
			return nil
		}
		size, name, _ := strings.Cut(strings.TrimSuffix(header, "\x00"), " ")
		length, sizeErr := strconv.ParseInt(size, 10, 64)
		if err := errors.Join(err, sizeErr); err != nil {
			return fmt.Errorf("reading a file header: %w", err)
		}
		content := io.LimitReader(reader, length)
		if err := visit(prefix+name, content); err != nil {
			return err
		}
		if _, err := io.Copy(io.Discard, content); err != nil {
			return fmt.Errorf("reading %s: %w", name, err)
		}
	}
}

// stream runs a script and passes its output to read.
func (i execFunc) stream(ctx context.Context, in container, script string, read func(io.Reader) error) error {
	ctx, cancel := context.WithTimeout(ctx, execTimeout)
	defer cancel()
	out, printed := io.Pipe()
	ended := make(chan error, 1)
	go func() {
		err := i(ctx, in, script, printed)
		printed.Close()
		ended <- err
	}()
	err := read(out)
	out.Close() // ends the script if its output was not fully read
	if scriptErr := <-ended; scriptErr != nil && !errors.Is(scriptErr, io.ErrClosedPipe) {
		return fmt.Errorf("inspecting container %s: %w", in, scriptErr)
	}
	return err
}

// byExec runs scripts through the API server's exec subresource.
func byExec(t *target.Target) execFunc {
	return func(ctx context.Context, in container, script string, out io.Writer) error {
		return kube.Command{
			Namespace: in.namespace, Pod: in.pod, Container: in.name, Args: []string{"/bin/sh", "-c", script},
		}.Run(ctx, t.Config, t.Client, out)
	}
}
