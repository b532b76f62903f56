package vaulttest

import (
	"encoding/json"
	"fmt"

	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/vaultproof/vaultproof/deploy/stack"
)

// Settings change the hardened stack, after the patches of Options.Patches or Options.Stack.
type Settings struct {
	// CPU is the request of Vault's container, Memory its limit, and Volume the size of its data volume, such as "250m",
	// "2Gi" and "20Gi". kind cannot resize an existing volume.
	CPU, Memory, Volume string
	// Patches are strategic merge patches, built with k8s.io/client-go/applyconfigurations. Leave their namespace empty.
	// `vaultproof deploy --print-objects` prints the objects that they can change.
	Patches []runtime.ApplyConfiguration
}

// patches converts the settings, which may be nil.
func (s *Settings) patches() (patches []stack.Patch, err error) {
	if s == nil {
		return nil, nil
	}
	const resources = "/spec/template/spec/containers/0/resources"
	for _, size := range []struct{ field, value, path string }{
		{"CPU", s.CPU, resources + "/requests/cpu"},
		{"Memory", s.Memory, resources + "/limits/memory"},
		{"Volume", s.Volume, "/spec/volumeClaimTemplates/0/spec/resources/requests/storage"},
	} {
		if size.value == "" {
			continue
		}
		origin := "Options.Settings." + size.field
		quantity, err := resource.ParseQuantity(size.value)
		if err != nil || quantity.Sign() <= 0 {
			return nil, fmt.Errorf("%s is %q: set a positive quantity, such as 250m or 2Gi", origin, size.value)
		}
		patches = append(patches, stack.Patch{
			Text:   fmt.Sprintf("- {op: add, path: %s, value: %q}", size.path, size.value),
			Target: stack.PatchTarget{Kind: "StatefulSet", Name: "vault"}, Origin: origin,
		})
	}
	for i, configuration := range s.Patches {
		text, err := json.Marshal(configuration)
		patch := stack.Patch{Text: string(text), Origin: fmt.Sprintf("Options.Settings.Patches[%d]", i)}
		if err == nil {
			err = patch.Check()
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", patch.Origin, err)
		}
		patches = append(patches, patch)
	}
	return patches, nil
}
