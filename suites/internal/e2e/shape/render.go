package shape

import (
	"embed"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"text/template"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

//go:embed manifests
var templates embed.FS

// keysPath is where containers mount the unseal keys.
const keysPath = "/vault/userconfig/vault-keys"

// clusterScoped are the kinds in the templates that have no namespace.
var clusterScoped = []string{"ClusterRole", "ClusterRoleBinding", "CustomResourceDefinition"}

// manifests are the objects of a shape except its Secrets, grouped in the order of deployment.
type manifests struct {
	// cluster are the namespaces and other cluster-scoped objects. Only they have vaultproof's
	// label, which permits their deletion: Vault itself must look like a user's.
	cluster kube.Objects
	// helpers must be ready before Vault starts, like the sandbox's stand-ins.
	helpers kube.Objects
	vault   kube.Objects
}

// values is the input of the templates.
type values struct {
	Shape
	KeysPath, KMSKeyID, KMSImage string
}

func (s Shape) render() (manifests, error) {
	var m manifests
	for _, name := range []string{s.Namespace(), s.HelperNamespace()} {
		namespace := &unstructured.Unstructured{}
		namespace.SetAPIVersion("v1")
		namespace.SetKind("Namespace")
		namespace.SetName(name)
		m.cluster = append(m.cluster, namespace)
	}
	for _, part := range []struct {
		file, namespace string
		used            bool
		group           *kube.Objects
	}{
		{"kms.yaml", s.HelperNamespace(), s.Unsealer == AWSKMS, &m.helpers},
		{"operator.yaml", s.Namespace(), s.Operator, &m.helpers},
		{"vault.yaml", s.Namespace(), true, &m.vault},
	} {
		if !part.used {
			continue
		}
		text, err := execute(part.file, values{s, keysPath, kmsKeyID, kmsImage})
		if err != nil {
			return m, err
		}
		objects, err := kube.Decode([]byte(text))
		if err != nil {
			return m, fmt.Errorf("decoding %s of shape %s: %w", part.file, s.Name, err)
		}
		for _, object := range objects {
			if slices.Contains(clusterScoped, object.GetKind()) {
				m.cluster = append(m.cluster, object)
				continue
			}
			if object.GetNamespace() == "" {
				object.SetNamespace(part.namespace)
			}
			*part.group = append(*part.group, object)
		}
	}
	m.cluster.Manage()
	return m, nil
}

// execute renders one template. In it, "quoted" renders another template as a YAML string.
func execute(file string, v values) (string, error) {
	quoted := func(file string, v values) (string, error) {
		text, err := execute(file, v)
		return strconv.Quote(text), err
	}
	t, err := template.New(file).Funcs(template.FuncMap{"quoted": quoted}).ParseFS(templates, "manifests/"+file)
	if err != nil {
		return "", fmt.Errorf("parsing %s: %w", file, err)
	}
	var text strings.Builder
	if err := t.Execute(&text, v); err != nil {
		return "", fmt.Errorf("rendering %s of shape %s: %w", file, v.Name, err)
	}
	return text.String(), nil
}
