package inject

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/record/timeline"
)

// A link is lost if it fails in linkRounds consecutive rounds, which start linkInterval apart. linkTimeout limits one.
const linkRounds, linkInterval, linkTimeout = 3, 2 * time.Second, 6 * time.Second

// linkScript connects to the ports in $0 of each address in its arguments, and prints "IP PORT" for each success.
// Vault's Alpine image has nc, its UBI image has bash, and the nc of a minimal BusyBox lacks -z. The script then prints
// each port on which its own pod listens (state 0A, which the kernel lists first). It omits a port with 128 or more
// waiting connections, because the kernel may drop further ones if Vault hangs.
const linkScript = `connect() { nc -w 2 "$1" "$2" -e true; }
command -v bash >/dev/null && connect() { timeout 2 bash -c ': <"/dev/tcp/$0/$1"' "$1" "$2"; }
case $(nc -h 2>&1 </dev/null) in *-z*) connect() { nc -z -w 2 "$1" "$2"; } ;; esac
for ip; do for port in $0; do connect "$ip" "$port" >/dev/null 2>&1 && echo "$ip $port" & done; done
wait
for table in /proc/net/tcp /proc/net/tcp6; do
  [ -r $table ] || continue
  while read -r _ socket _ state queues _; do
    case $state/$queues in 0A/*:000000[0-7]?) echo $((0x${socket#*:})) ;; st/* | 0A/*) ;; *) break ;; esac
  done <$table
done`

// link is the path from one Vault pod to a port of another. The addresses distinguish a pod from its replacement, which
// the network may admit only after a delay.
type link struct{ from, fromIP, to, toIP, port string }

// linkWatch finds the losses of connectivity between Vault's pods that the run's faults do not explain. It opens TCP
// connections, which the kernel completes even if Vault is busy or hangs. It opens them in Vault's containers, because
// no other pod has the same routes and NetworkPolicies.
type linkWatch struct {
	pods   *podWatch
	lost   atomic.Pointer[Stop]
	turn   chan struct{} // a lock; unlike a mutex, it can be held during a sleep in testing/synctest
	worked map[link]bool // guarded by turn; a port that was always blocked is no failure
	warned sync.Once
}

var execute = kube.Command.Output // tests replace it

// verify tests the links, and sets lost if one keeps failing. Before a fault, it also tests the pods that an earlier
// fault still excuses, to learn which of their links work.
func (w *linkWatch) verify(ctx context.Context, beforeFault bool) {
	w.turn <- struct{}{}
	defer func() { <-w.turn }()
	began := time.Now()
	failing := w.round(ctx, beforeFault)
	for n := time.Duration(1); n < linkRounds && len(failing) > 0; n++ {
		_ = timeline.Sleep(ctx, time.Until(began.Add(n*linkInterval))) // a canceled round finds no failure
		again := w.round(ctx, false)
		failing = slices.DeleteFunc(failing, func(l link) bool { return !slices.Contains(again, l) })
	}
	if len(failing) > 0 {
		l := failing[0]
		stop := newStop(PodLost, fmt.Errorf("pod %s can no longer reach port %s of pod %s, and no fault of the run "+
			"explains that: check the NetworkPolicies and the network of both nodes", l.from, l.port, l.to))
		stop.since = began.Add(-linkInterval) // the previous round found no failure
		w.lost.CompareAndSwap(nil, stop)
	}
}

// round returns the links that worked earlier, and now fail although their destination listens. A pod in which the
// script cannot run provides no evidence.
func (w *linkWatch) round(ctx context.Context, beforeFault bool) (failing []link) {
	ctx, cancel := context.WithTimeout(ctx, linkTimeout)
	defer cancel()
	vault := w.pods.vault
	excused := func(p corev1.Pod) bool { return w.pods.effects.excuse(p).failure }
	pods, _ := vault.Pods(ctx) // podWatch reports the error
	pods = slices.DeleteFunc(pods, func(p corev1.Pod) bool {
		return isLeaving(p) || p.Status.PodIP == "" || kube.RunningContainer(&p, vault.Container) == "" ||
			excused(p) && !beforeFault
	})
	if len(pods) < 2 {
		return nil
	}
	ports := []string{strconv.Itoa(vault.ClusterPort(nil)), strconv.Itoa(vault.Port())}
	lines := make([][]string, len(pods))
	var running sync.WaitGroup
	for i, pod := range pods {
		c := kube.Command{Namespace: pod.Namespace, Pod: pod.Name, Container: vault.Container}
		c.Args = []string{"sh", "-c", linkScript, strings.Join(ports, " ")}
		for _, peer := range slices.Concat(pods[:i], pods[i+1:]) {
			c.Args = append(c.Args, peer.Status.PodIP)
		}
		running.Go(func() {
			output, err := execute(c, ctx, vault.Config, vault.Client)
			if err == nil {
				lines[i] = strings.Split(output, "\n")
			}
		})
	}
	running.Wait()
	for i, from := range pods {
		for j, to := range pods {
			for _, port := range ports {
				l := link{from.Name, from.Status.PodIP, to.Name, to.Status.PodIP, port}
				tested := lines[i] != nil && slices.Contains(lines[j], port)
				if slices.Contains(lines[i], l.toIP+" "+port) {
					w.worked[l] = true
				} else if tested && w.worked[l] && !excused(from) && !excused(to) {
					failing = append(failing, l)
				}
			}
		}
	}
	if beforeFault && len(w.worked) == 0 {
		const warning = "cannot connect from one Vault pod to another, so a network failure may not stop the run"
		w.warned.Do(func() { slog.Warn(warning + ": check the permission pods/exec, and that the image has nc or bash") })
	}
	return failing
}
