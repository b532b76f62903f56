package bootstrap

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/vault/vaulthcl"
)

// clusterSettings are the settings that make Vault join a cluster or set pod labels.
var clusterSettings = []string{"retry_join", "service_registration"}

// configs returns single-server copies of Vault's ConfigMaps, and changes the pod to mount them.
func (tw *testPod) configs(ctx context.Context) ([]corev1.ConfigMap, error) {
	files, err := tw.target.ConfigFiles(ctx)
	if err != nil {
		return nil, err
	}
	var made []corev1.ConfigMap
	for i := range tw.pod.Spec.Volumes {
		v := &tw.pod.Spec.Volumes[i]
		if v.ConfigMap == nil {
			continue
		}
		data := map[string]string{}
		for name, text := range files {
			key, mounted := strings.CutPrefix(name, v.ConfigMap.Name+"/")
			if !mounted || !slices.Contains([]string{"hcl", "json"}, key[strings.LastIndexByte(key, '.')+1:]) {
				continue
			}
			if data[key], err = standaloneConfig(text); err != nil {
				return nil, fmt.Errorf("creating the test pod's configuration from ConfigMap %s: %w", name, err)
			}
		}
		if len(data) == 0 {
			continue
		}
		config := corev1.ConfigMap{Name: tw.pod.Name + "-" + v.Name, Namespace: tw.target.Namespace, Data: data}
		v.ConfigMap.Name = config.Name
		made = append(made, config)
	}
	if len(made) == 0 {
		return nil, errors.New("cannot create the test pod: no mounted ConfigMap contains Vault's configuration")
	}
	return made, nil
}

// standaloneConfig removes clusterSettings from a Vault configuration.
func standaloneConfig(config string) (string, error) {
	return vaulthcl.Without(config, clusterSettings...)
}
