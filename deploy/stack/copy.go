package stack

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/kubernetes"

	"github.com/vaultproof/vaultproof/pkg/kube"
	"github.com/vaultproof/vaultproof/pkg/kube/podspec"
)

// copyField of custodyMap is set while the deployment is a copy.
const copyField = "copy"

// copyPatch takes the script of Vault's container.
const copyPatch = `kind: StatefulSet
metadata: {name: vault}
spec: {template: {spec: {containers: [
  {name: vault, command: [/bin/sh, -c, %q]},
  {name: bootstrap, env: [{name: COPY, value: "true"}]}]}}}`

// applyCopy configures the objects for opts.Copy. It follows the user's patches, which cannot undo it.
func applyCopy(objects kube.Objects, opts Options) error {
	if !opts.Copy {
		return nil
	}
	set, err := statefulSetOf(objects)
	if err != nil {
		return err
	}
	const start = "exec /bin/vault "
	script := ""
	for _, container := range set.Spec.Template.Spec.Containers {
		if container.Name == "vault" && len(container.Command) == 3 {
			script = container.Command[2]
		}
	}
	if strings.Count(script, start) != 1 {
		return errors.New("a patch has changed the command of Vault's container, so a copy cannot be isolated: remove it")
	}
	script = strings.Replace(script, start, "exec "+podspec.Supervisor+" isolate /bin/vault ", 1)
	patch := Patch{Text: fmt.Sprintf(copyPatch, script)}
	return errors.Join(
		patch.Apply(objects, func(_, _ *unstructured.Unstructured) error { return nil }),
		// The drill would record its results for the original's snapshots.
		objects.Set("CronJob", drillName, true, "spec", "suspend"),
		objects.Set("ConfigMap", custodyMap, "true", "data", copyField))
}

// checkCopy rejects the isolation of a Vault that has data, and an unconfirmed end of a copy's isolation.
func checkCopy(ctx context.Context, client kubernetes.Interface, opts Options) ([]error, error) {
	if opts.Copy && opts.SourceStopped {
		return []error{errors.New("--source-stopped ends a copy's isolation, so omit --copy and `copy: true`")}, nil
	}
	changes := func(settings map[string]string) bool {
		change := opts.changeOf(settings)
		return change.BecomesCopy || change.EndsCopy && !opts.SourceStopped
	}
	settings, err := settingsOfData(ctx, client, opts.Namespace, changes)
	switch {
	case settings == nil:
		return nil, err
	case opts.Copy:
		return []error{fmt.Errorf("the Vault in namespace %s is not a copy, and would lose access to its backends as one: "+
			"deploy the copy in another namespace. If this Vault is still empty, first run `vaultproof remove "+
			"--context CONTEXT -n %[1]s --data`", opts.Namespace)}, nil
	}
	return []error{fmt.Errorf("the Vault in namespace %s is a copy, and would revoke the leases of its source without "+
		"that setting: pass --copy, or --source-stopped if the source is permanently stopped", opts.Namespace)}, nil
}
