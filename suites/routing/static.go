package routing

import (
	"context"
	"fmt"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/vaultproof/vaultproof/pkg/conformance"
	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/suites/internal/nextstart"
)

// The parts of the checks that vaultproof lint runs.
var (
	_ = conformance.Lint(act01, conformance.Static{Body: staticLabel, Remaining: "the labels of the running pods", Settings: []string{"selector"}})
	_ = conformance.Lint(act02, conformance.Static{Body: staticActiveService, Remaining: "the endpoints of the active Service", Settings: []string{"selector"}})
	_ = conformance.Lint(act03, conformance.Static{Decisive: true, Settings: []string{"publishNotReadyAddresses", "readinessProbe"}})
)

// staticLabel finds a Service that selects a label which nothing sets.
func staticLabel(ctx context.Context, r *conformance.Case) error {
	start, err := nextstart.ReadManifests(ctx, r.Target)
	if err != nil {
		return r.ObservationError(err)
	}
	if !r.Traits.ActiveRoute || r.Traits.ActiveLabel == "" || start.Configures("service_registration") {
		return nil
	}
	if hidden := start.Config().Incomplete; hidden != nil {
		return r.Skip("%v", hidden)
	}
	finding := fmt.Errorf(`Service %s selects the label %s=true, but Vault's configuration has no service_registration "kubernetes" stanza, so Vault does not set that label and the Service has no endpoints`,
		r.Target.ActiveService, r.Traits.ActiveLabel)
	if len(start.Spec.Containers) > 1 {
		r.Warn("%v, unless a sidecar sets it", finding)
		return nil
	}
	return finding
}

func staticActiveService(ctx context.Context, r *conformance.Case) error {
	if r.Target.ActiveService == "" {
		return noService(r.Target)
	}
	if r.Traits.ActiveRoute {
		return nil
	}
	pods, err := r.Pods(ctx)
	if err != nil {
		return err
	}
	services, err := r.Target.Client.CoreV1().Services(r.Target.Namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		return r.ObservationError(err)
	}
	for _, s := range services.Items {
		if !strings.HasSuffix(s.Name, activeSuffix) {
			continue
		}
		var endpoints []target.Endpoint
		for _, pod := range pods {
			if kube.ServiceSelects(&s, pod.Labels) {
				endpoints = append(endpoints, target.Endpoint{Service: s.Name, Pod: pod})
			}
		}
		if err := noStandby(s.Name, endpoints, pods[0].Name); err != nil {
			return err
		}
	}
	return nil
}
