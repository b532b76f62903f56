package failedrequests

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
)

// testPodIP is the address of every test pod.
const testPodIP = "192.0.2.30"

// createPod admits, schedules and runs a test pod. Every node has a Vault pod, so one with anti-affinity stays pending.
func (c *cluster) createPod(p corev1.Pod, inNamespace string) ([]byte, error) {
	if p.Namespace = inNamespace; inNamespace == namespace && !c.admits(&p) {
		return nil, apierrors.NewForbidden(corev1.Resource("pods"), p.Name, errors.New(`violates PodSecurity "restricted:latest"`))
	}
	p.Spec.NodeName, p.Status = "node-0", corev1.PodStatus{Phase: corev1.PodRunning, PodIP: testPodIP}
	switch {
	case p.Spec.Affinity != nil && p.Spec.Affinity.PodAntiAffinity != nil:
		p.Spec.NodeName, p.Status = "", corev1.PodStatus{Conditions: []corev1.PodCondition{{
			Type: corev1.PodScheduled, Status: corev1.ConditionFalse, Reason: corev1.PodReasonUnschedulable, Message: "3 nodes didn't match pod anti-affinity rules",
		}}}
	case slices.Contains(p.Spec.Containers[0].Args, "matrix"):
		p.Status.Phase = corev1.PodSucceeded
	}
	c.state.Lock()
	defer c.state.Unlock()
	c.created[p.Name] = &p
	return json.Marshal(p)
}

func (c *cluster) testPod(name string) *corev1.Pod {
	c.state.Lock()
	defer c.state.Unlock()
	return c.created[name]
}

// proberLog returns what the prober prints for a packet capture or for its connection attempts.
func (c *cluster) proberLog(p *corev1.Pod) []byte {
	args := p.Spec.Containers[0].Args
	if len(args) == 0 { // the dry run of a Vault pod
		return nil
	}
	if args[0] == "capture" {
		return fmt.Appendf(nil, `{"found":{"hello0":%d}}`, c.passedThrough.Load())
	}
	var results []string
	for _, arg := range args[1:] {
		want, address, _ := strings.Cut(arg, "=")
		open, set := c.connects[p.Namespace+" "+address]
		results = append(results, fmt.Sprintf(`{"address":%q,"want":%q,"open":%t,"attempts":1}`, address, want, open || !set && want == "open"))
	}
	return fmt.Appendf(nil, `{"doors":[%s]}`, strings.Join(results, ","))
}
