package clients

import (
	"cmp"
	"context"
	"errors"
	"slices"

	corev1 "k8s.io/api/core/v1"
)

// Delivery is something that a pod gets from this Vault.
type Delivery struct {
	// By names the objects that deliver it, and What the Secret or volume.
	By, What string
	// AtEveryStart is true if the pod is known to request it from this Vault whenever it starts.
	AtEveryStart bool
}

// DeliveriesTo returns what the pods of a template get from this Vault. Their namespace defaults to Vault's. secrets
// are the names of the Secrets that they use. With an error, it returns what it could read.
func (v *Vault) DeliveriesTo(ctx context.Context, pod corev1.PodTemplateSpec, secrets []string) ([]Delivery, error) {
	namespace := cmp.Or(pod.Namespace, v.Namespace)
	all, err := v.mountedByCSI(ctx, namespace, pod.Spec)
	if pod.Annotations["vault.hashicorp.com/agent-inject"] == "true" {
		// Without the annotation, the agent uses the injector's Vault, which is usually this one.
		if address := pod.Annotations["vault.hashicorp.com/service"]; address == "" || v.owns(ctx, address, namespace) == Ours {
			all = append(all, Delivery{"the agent that the annotation vault.hashicorp.com/agent-inject adds", "its secrets", address != ""})
		}
	}
	if len(secrets) == 0 {
		return all, err
	}
	consumers, syncErr := v.Consumers(ctx)
	for _, store := range consumers.Stores {
		for _, s := range store.Secrets {
			if s.namespace != namespace || !slices.Contains(secrets, s.destination) {
				continue
			}
			if store.Ownership == Ours {
				all = append(all, Delivery{s.Client + ", through " + store.Client + ",", "Secret " + s.destination, false})
			} else {
				syncErr = cmp.Or(syncErr, v.AddressError(ctx))
			}
		}
	}
	issued, issueErr := v.issuedByCertManager(ctx, namespace, secrets)
	return append(all, issued...), errors.Join(err, syncErr, issueErr)
}

// certManagerObject has the fields that this package reads from a Certificate, an Issuer or a ClusterIssuer.
type certManagerObject struct {
	Metadata metadata `json:"metadata"`
	Spec     struct {
		SecretName string `json:"secretName"`
		IssuerRef  struct {
			Kind string `json:"kind"`
			Name string `json:"name"`
		} `json:"issuerRef"`
		Vault storeServer `json:"vault"`
	} `json:"spec"`
}

func (v *Vault) issuedByCertManager(ctx context.Context, podNamespace string, secrets []string) (all []Delivery, _ error) {
	l := &lister{vault: v}
	if installed, err := l.use(ctx, "cert-manager.io"); !installed {
		return nil, err
	}
	certificates, err := listAs[certManagerObject](ctx, l, "certificates")
	if err != nil {
		return nil, err
	}
	for _, c := range certificates {
		kind, resource, namespace := cmp.Or(c.Spec.IssuerRef.Kind, "Issuer"), "issuers", podNamespace
		if kind == "ClusterIssuer" {
			resource, namespace = "clusterissuers", ""
		}
		if c.Metadata.Namespace != podNamespace || !slices.Contains(secrets, c.Spec.SecretName) {
			continue
		}
		issuers, err := listAs[certManagerObject](ctx, l, resource)
		if err != nil {
			return all, err
		}
		for _, i := range issuers {
			if i.Metadata.Name == c.Spec.IssuerRef.Name && (namespace == "" || i.Metadata.Namespace == namespace) && i.Spec.Vault.Server != "" && v.owns(ctx, i.Spec.Vault.Server, namespace) == Ours {
				all = append(all, Delivery{"Certificate " + c.Metadata.String() + ", through " + kind + " " + i.Metadata.Name + ",", "Secret " + c.Spec.SecretName, false})
			}
		}
	}
	return all, nil
}

type secretProviderClass struct {
	Metadata metadata `json:"metadata"`
	Spec     struct {
		Provider   string `json:"provider"`
		Parameters struct {
			Address string `json:"vaultAddress"`
		} `json:"parameters"`
	} `json:"spec"`
}

func (v *Vault) mountedByCSI(ctx context.Context, namespace string, spec corev1.PodSpec) (all []Delivery, _ error) {
	for _, volume := range spec.Volumes {
		if volume.CSI == nil || volume.CSI.Driver != "secrets-store.csi.k8s.io" {
			continue
		}
		l := &lister{vault: v}
		if installed, err := l.use(ctx, "secrets-store.csi.x-k8s.io"); !installed {
			return nil, err
		}
		classes, err := listAs[secretProviderClass](ctx, l, "secretproviderclasses")
		if err != nil {
			return all, err
		}
		for _, c := range classes {
			address := c.Spec.Parameters.Address // the provider's default is the Vault of its chart
			if c.Metadata.String() == namespace+"/"+volume.CSI.VolumeAttributes["secretProviderClass"] && c.Spec.Provider == "vault" && (address == "" || v.owns(ctx, address, namespace) == Ours) {
				all = append(all, Delivery{"SecretProviderClass " + c.Metadata.String(), "volume " + volume.Name, address != ""})
			}
		}
	}
	return all, nil
}
