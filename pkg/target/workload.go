package target

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/vaultproof/vaultproof/pkg/kube"
)

// deploymentKind marks a StatefulSet in memory that stands for a Deployment.
const deploymentKind = "Deployment"

// Workload names the object that runs Vault, such as "StatefulSet vault".
func (t *Target) Workload() string {
	if t.Deployment != "" {
		return deploymentKind + " " + t.Deployment
	}
	return "StatefulSet " + t.StatefulSet
}

// owns reports whether Vault's workload created a pod. Labels alone do not show that.
func (t *Target) owns(pod *corev1.Pod) bool {
	owner := metav1.GetControllerOf(pod)
	switch {
	case owner == nil:
		return false
	case t.Deployment != "":
		return owner.Kind == "ReplicaSet" && owner.Name == t.Deployment+"-"+pod.Labels[appsv1.DefaultDeploymentUniqueLabelKey]
	default:
		return owner.Kind == "StatefulSet" && owner.Name == t.StatefulSet
	}
}

// deployments lists the candidate Deployments, converted to StatefulSets. Discovery needs only their common fields.
func (t *Target) deployments(ctx context.Context, namespace string, file File) ([]appsv1.StatefulSet, error) {
	list, err := kube.ListPaged(ctx, t.Client.AppsV1().Deployments(namespace).List, metav1.ListOptions{})
	if apierrors.IsForbidden(err) && file.Deployment == "" {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("listing Deployments: %w", err)
	}
	var found []appsv1.StatefulSet
	for _, d := range list.Items {
		set := appsv1.StatefulSet{
			Kind: deploymentKind, ObjectMeta: d.ObjectMeta,
			Spec: appsv1.StatefulSetSpec{Replicas: d.Spec.Replicas, Selector: d.Spec.Selector, Template: d.Spec.Template},
		}
		if d.Name == file.Deployment || file.Deployment == "" && runsServer(&set, file.Container) {
			found = append(found, set)
		}
	}
	return found, nil
}

// runsServer reports whether a workload runs a Vault server. Many Deployments run Vault Agent or Vault Proxy in
// a container of the same name.
func runsServer(set *appsv1.StatefulSet, container string) bool {
	name, _, err := chooseContainers(set, container)
	c := kube.Container(set.Spec.Template.Spec, name)
	words := strings.Fields(strings.Join(slices.Concat(c.Command, c.Args), " "))
	isServer := func(word string) bool { return path.Base(word) == "server" }
	return err == nil && (len(words) == 0 || slices.ContainsFunc(words, isServer))
}

// findStatefulSet selects the first of these that exists: the workload in the target file, the only StatefulSet that
// the common charts label as Vault or OpenBao, the only one with a container of that name, or the only Deployment that
// runs a Vault server.
func (t *Target) findStatefulSet(ctx context.Context, namespace string, file File) (*appsv1.StatefulSet, error) {
	list, err := kube.ListPaged(ctx, t.Client.AppsV1().StatefulSets(namespace).List, metav1.ListOptions{})
	if apierrors.IsForbidden(err) && namespace == "" {
		return nil, fmt.Errorf("searching all namespaces for Vault: %w; specify its namespace with --namespace", err)
	}
	if err != nil {
		return nil, fmt.Errorf("listing StatefulSets: %w", err)
	}
	found := candidates(list.Items, file)
	if file.Deployment != "" || len(found) == 0 && file.StatefulSet == "" {
		found, err = t.deployments(ctx, namespace, file)
		if err != nil {
			return nil, err
		}
		if len(found) == 0 && file.Deployment != "" {
			return nil, fmt.Errorf("the target file names Deployment %s, which does not exist: check its name and namespace",
				file.Deployment)
		}
	}
	set, err := chooseStatefulSet(found, namespace)
	if err != nil {
		return nil, err
	}
	selector, err := metav1.LabelSelectorAsSelector(set.Spec.Selector)
	if err != nil {
		return nil, fmt.Errorf("StatefulSet %s/%s has a selector that cannot be parsed: %w", set.Namespace, set.Name, err)
	}
	t.Namespace, t.StatefulSet = set.Namespace, set.Name
	t.Selector = selector
	if set.Kind == deploymentKind {
		t.StatefulSet, t.Deployment = "", set.Name
	}
	t.HeadlessService = set.Spec.ServiceName
	t.Replicas = int(*cmp.Or(set.Spec.Replicas, new(int32(1))))
	t.unsealer = file.unsealer()
	if others := otherVaults(set, list.Items); len(others) > 0 {
		t.recordFound("other Vaults", namesOf(others)+": not tested; "+howToSelect(append(others, *set)))
	}
	t.Container, t.SidecarContainer, err = chooseContainers(set, file.Container)
	return set, err
}

// otherVaults returns the other StatefulSets with a Vault container.
func otherVaults(chosen *appsv1.StatefulSet, all []appsv1.StatefulSet) (others []appsv1.StatefulSet) {
	for i := range all {
		s := &all[i]
		_, _, err := chooseContainers(s, "")
		if component := componentOf(s); err != nil || component != "" && component != "server" {
			continue
		}
		if s.Namespace != chosen.Namespace || s.Name != chosen.Name {
			others = append(others, *s)
		}
	}
	return others
}

func namesOf(vaults []appsv1.StatefulSet) string {
	var names []string
	for _, s := range vaults {
		names = append(names, s.Namespace+"/"+s.Name)
	}
	slices.Sort(names)
	return strings.Join(names, ", ")
}

// howToSelect names only the options that distinguish these Vaults.
func howToSelect(vaults []appsv1.StatefulSet) string {
	namespaces := sets.New[string]()
	for _, s := range vaults {
		namespaces.Insert(s.Namespace)
	}
	byName := "statefulSet: NAME in a --target file"
	if vaults[0].Kind == deploymentKind {
		byName = "deployment: NAME in a --target file"
	}
	switch namespaces.Len() {
	case len(vaults):
		return "select one with --namespace"
	case 1:
		return "select one with " + byName
	}
	return "select one with --namespace and, if it shares its namespace, with " + byName
}

// candidates returns the StatefulSets that may be the target.
func candidates(all []appsv1.StatefulSet, file File) []appsv1.StatefulSet {
	filter := func(fits func(*appsv1.StatefulSet) bool) []appsv1.StatefulSet {
		return slices.DeleteFunc(slices.Clone(all), func(s appsv1.StatefulSet) bool { return !fits(&s) })
	}
	if file.StatefulSet != "" {
		return filter(func(s *appsv1.StatefulSet) bool { return s.Name == file.StatefulSet })
	}
	for _, product := range []string{NameValue, ProductOpenBao} {
		labelled := filter(func(s *appsv1.StatefulSet) bool {
			c := componentOf(s)
			return s.Labels[NameLabel] == product && (c == "" || c == "server")
		})
		if len(labelled) > 0 {
			return labelled
		}
	}
	return filter(func(s *appsv1.StatefulSet) bool {
		_, _, err := chooseContainers(s, file.Container)
		return err == nil
	})
}

// chooseStatefulSet returns the only Vault, or an error that describes what was found.
func chooseStatefulSet(found []appsv1.StatefulSet, namespace string) (*appsv1.StatefulSet, error) {
	where := "in any namespace"
	if namespace != "" {
		where = "in namespace " + namespace
	}
	switch len(found) {
	case 1:
		return &found[0], nil
	case 0:
		return nil, fmt.Errorf("found no StatefulSet labeled %s=%s, and no StatefulSet or Deployment with a container named vault, %s: "+
			"install Vault first, specify its namespace with --namespace, or describe it in a --target file", NameLabel, NameValue, where)
	}
	return nil, fmt.Errorf("there are %d Vaults %s (%s): %s", len(found), where, namesOf(found), howToSelect(found))
}

func componentOf(set *appsv1.StatefulSet) string {
	return cmp.Or(set.Labels["component"], set.Spec.Template.Labels["component"])
}

// chooseContainers returns the names of the Vault container and of the unsealing sidecar. explicit, if set, is the
// name of the Vault container.
func chooseContainers(set *appsv1.StatefulSet, explicit string) (vault, sidecar string, err error) {
	names := []string{ProductVault, ProductOpenBao}
	if explicit != "" {
		names = []string{explicit}
	}
	for _, c := range set.Spec.Template.Spec.Containers {
		switch {
		case vault == "" && slices.Contains(names, c.Name):
			vault = c.Name
		case c.Name == sidecarName:
			sidecar = c.Name
		}
	}
	for _, c := range set.Spec.Template.Spec.InitContainers {
		if c.Name == sidecarName {
			sidecar = c.Name
		}
	}
	if vault == "" {
		return "", "", fmt.Errorf("StatefulSet %s/%s has no container named %s: this does not look like a Vault server; "+
			"set container in a --target file", set.Namespace, set.Name, strings.Join(names, " or "))
	}
	return vault, sidecar, nil
}
