package isolation

import (
	"crypto/sha512"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	k8stesting "k8s.io/client-go/testing"

	"github.com/vaultproof/vaultproof/pkg/record/leak"
	"github.com/vaultproof/vaultproof/pkg/target"
	"github.com/vaultproof/vaultproof/pkg/testkit/testvault"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/storedkeys"
)

func secretWith(namespace, name, key, value string) *corev1.Secret {
	return &corev1.Secret{Namespace: namespace, Name: name, Data: map[string][]byte{key: []byte(value)}}
}

func deploymentWith(namespace, name string, c corev1.Container) *appsv1.Deployment {
	d := &appsv1.Deployment{Namespace: namespace, Name: name}
	d.Spec.Template.Spec.Containers = []corev1.Container{c}
	return d
}

func keySearchOf(t *testing.T, client *fake.Clientset, needles ...leak.Needle) *keySearch {
	t.Helper()
	finder, err := storedkeys.NewFinder(needles...)
	if err != nil {
		t.Fatal(err)
	}
	return newKeySearch(client, finder, "vault", "StatefulSet vault")
}

func TestStoredKeys(t *testing.T) {
	raw, stale := sha512.Sum512([]byte("current")), sha512.Sum512([]byte("stale"))
	key, token := base64.StdEncoding.EncodeToString(raw[:33]), "hvs.a1B2c3D4e5F6g7H8i9J0kLmN"
	output := "Unseal Key 1: " + key + "\nInitial Root Token: " + token
	share := []leak.Needle{{Name: "key 1", Value: raw[:33], Kind: leak.UnsealKey}}
	admin := []leak.Needle{{Name: target.AdminTokenNeedle, Value: []byte(token)}}
	using := func(image, secret string) corev1.Container {
		return corev1.Container{Name: "c", Image: image, EnvFrom: []corev1.EnvFromSource{{SecretRef: &corev1.SecretEnvSource{Name: secret}}}}
	}
	literal := corev1.Container{Name: "c", Env: []corev1.EnvVar{{Name: "UNSEAL_KEY", Value: key}}}
	controlled := func(name, kind, controller string) metav1.ObjectMeta {
		return metav1.ObjectMeta{Namespace: "vault", Name: name, OwnerReferences: []metav1.OwnerReference{{Kind: kind, Name: controller, Controller: new(true)}}}
	}
	former := deploymentWith("vault", "app", literal)
	former.APIVersion, former.Kind = "apps/v1", "Deployment"
	formerJSON, err := json.Marshal(former)
	if err != nil {
		t.Fatal(err)
	}
	revision := &appsv1.ControllerRevision{ObjectMeta: controlled("vault-1", "StatefulSet", "vault"), Data: runtime.RawExtension{Raw: formerJSON}}
	edited := deploymentWith("vault", "app", corev1.Container{Name: "c"})
	edited.Annotations = map[string]string{corev1.LastAppliedConfigAnnotation: string(formerJSON)}
	type objects = []runtime.Object
	for name, c := range map[string]struct {
		objects     objects
		needles     []leak.Needle
		owner       keyOwner
		fails, warn string
	}{
		"nothing":                   {objects: objects{secretWith("vault", "tls", "tls.key", base64.StdEncoding.EncodeToString(stale[:32])), deploymentWith("vault", "app", using("app", "tls"))}, needles: share},
		"an old revision":           {objects: objects{revision}, fails: "ControllerRevision vault/vault-1 contains an unseal key (env UNSEAL_KEY"},
		"an old revision, by value": {objects: objects{revision}, needles: share, fails: "an unseal key of this Vault (env UNSEAL_KEY"},
		"an old ReplicaSet": {
			objects: objects{&appsv1.ReplicaSet{ObjectMeta: controlled("app-1", "Deployment", "app"), Spec: appsv1.ReplicaSetSpec{Template: former.Spec.Template}}},
			fails:   "ReplicaSet vault/app-1 contains an unseal key",
		},
		"the last applied configuration": {objects: objects{edited}, fails: corev1.LastAppliedConfigAnnotation},
		"init output": {
			objects: objects{secretWith("vault", "init", "out", output)},
			fails:   "Secret vault/init contains the unseal keys from `vault operator init` (key out) and a root token (key out)",
		},
		"init output elsewhere":           {objects: objects{secretWith("other", "init", "out", output)}, warn: "may belong to another Vault"},
		"init output elsewhere, by value": {objects: objects{secretWith("other", "init", "out", output)}, needles: share, fails: "an unseal key of this Vault (key out)"},
		"init output before a rekey": {
			objects: objects{secretWith("vault", "init", "out", output)}, needles: []leak.Needle{{Name: "key 1", Value: stale[:33], Kind: leak.UnsealKey}}, warn: "predate a rekey",
		},
		"unseal keys with auto-unseal": {objects: objects{secretWith("vault", "init", "out", output)}, owner: keyOwner{seal: "transit"}, warn: "seal is transit"},
		"recovery keys": {
			objects: objects{secretWith("vault", "init", "out", "Recovery Key 1: "+key), deploymentWith("vault", "d", using("app", "init"))},
			owner:   keyOwner{seal: "awskms"}, fails: "the recovery keys",
		},
		"a second Vault": {
			objects: objects{secretWith("vault", "init", "out", output), deploymentWith("vault", "transit", corev1.Container{Args: []string{"vault server -config=/c"}})},
			warn:    "the Vault of Deployment vault/transit",
		},
		"the unsealer's Secret": {
			objects: objects{secretWith("vault", "vault-keys", "key1", key), deploymentWith("vault", "d", using("app", "vault-keys"))},
			needles: share, warn: "Deployment vault/d uses it",
		},
		"bank-vaults": {
			objects: objects{secretWith("vault", "keys", "vault-unseal-0", key), deploymentWith("vault", "d", corev1.Container{Args: []string{"unseal", "--k8s-secret-name=keys"}})},
			warn:    "Deployment vault/d uses it",
		},
		"an unsealing operator": {
			objects: objects{secretWith("vault", "keys", "unsealKey1", key), deploymentWith("vault", "d", corev1.Container{Image: "vault-unsealer"})}, warn: "an unsealer may read it",
		},
		"a copy of the unsealer's Secret": {
			objects: objects{secretWith("vault", "keys", "unsealKey1", key), secretWith("vault", "copy", "unsealKey1", key), deploymentWith("vault", "unsealer", using("app", "keys"))},
			fails:   "Secret vault/copy", warn: "Secret vault/keys",
		},
		"init output for an unsealer": {objects: objects{secretWith("vault", "init", "out", output), deploymentWith("vault", "d", using("app", "init"))}, fails: "Secret vault/init"},
		"a vague name":                {objects: objects{secretWith("vault", "vault-keys", "key1", key)}, warn: "pass --keys-file"},
		"a root token by shape":       {objects: objects{secretWith("vault", "keys", "vault-root", token)}, warn: "was not looked up"},
		"a root token by value":       {objects: objects{secretWith("app", "eso", "token", token)}, needles: admin, owner: keyOwner{rootAdmin: true}, fails: "contains a root token of this Vault (key token)"},
		"the token of a nightly run": {
			objects: objects{secretWith("ci", "admin", "token", token), deploymentWith("ci", "d", using("registry.example/vaultproof/suites:v1", "admin"))},
			needles: admin, owner: keyOwner{rootAdmin: true}, warn: "own runs use it",
		},
		"a token that is not root": {objects: objects{secretWith("ci", "admin", "token", key)}, needles: []leak.Needle{{Name: target.AdminTokenNeedle, Value: []byte(key)}}},
		"a literal, reported once": {
			objects: objects{
				deploymentWith("vault", "d", literal),
				&appsv1.ReplicaSet{ObjectMeta: controlled("d-1", "Deployment", "d"), Spec: appsv1.ReplicaSetSpec{Template: corev1.PodTemplateSpec{Spec: corev1.PodSpec{Containers: []corev1.Container{literal}}}}},
				&corev1.Pod{ObjectMeta: controlled("d-1-a", "ReplicaSet", "d-1"), Spec: corev1.PodSpec{Containers: []corev1.Container{literal}}},
			},
			fails: "Deployment vault/d contains an unseal key (env UNSEAL_KEY of container c)",
		},
	} {
		search := keySearchOf(t, fake.NewClientset(c.objects...), c.needles...)
		search.run(t.Context())
		owner := c.owner
		owner.namespace, owner.otherServer, owner.unsealers = "vault", search.otherServer, search.unsealers
		owner.knowsKeys = len(c.needles) > 0 && c.needles[0].Kind == leak.UnsealKey
		failures, warnings := owner.evaluate(search.holders)
		wantOne(t, name+": failures", describeFirst(failures, "objects", keyFinding.String), c.fails)
		wantOne(t, name+": warnings", describeFirst(warnings, "objects", keyFinding.String), c.warn)
		if text := fmt.Sprint(failures, warnings); strings.Contains(text, key[:12]) || strings.Contains(text, token[4:16]) {
			t.Errorf("%s: a finding contains a secret", name)
		}
	}
}

// wantOne expects one line that contains want, or no line if want is empty.
func wantOne(t *testing.T, name string, lines []string, want string) {
	t.Helper()
	if want == "" && len(lines) > 0 || want != "" && (len(lines) != 1 || !strings.Contains(lines[0], want)) {
		t.Errorf("%s: got %q, want %q", name, lines, want)
	}
}

func TestStoredKeysOfARealVault(t *testing.T) {
	v := testvault.Start(t)
	output, err := json.Marshal(v.Keys)
	if err != nil {
		t.Fatal(err)
	}
	objects := []runtime.Object{secretWith("vault", "init", "out", string(output))}
	for _, policy := range []string{"root", "default"} {
		made, err := v.Root().Auth().Token().Create(&api.TokenCreateRequest{Policies: []string{policy}})
		if err != nil {
			t.Fatal(err)
		}
		objects = append(objects, secretWith("app", "s"+fmt.Sprint(len(objects)), "token", made.Auth.ClientToken))
	}
	search := keySearchOf(t, fake.NewClientset(objects...))
	search.run(t.Context())
	failures, warnings := keyOwner{namespace: "vault", seal: "shamir"}.evaluate(search.holders)
	wantOne(t, "failures", describeFirst(failures, "objects", keyFinding.String), "the unseal keys from `vault operator init` (key out) and a root token")
	wantOne(t, "warnings", describeFirst(warnings, "objects", keyFinding.String), "Secret app/s1 contains a value with the format of a root token")
}

func TestKeySearchReportsWhatItMissed(t *testing.T) {
	client := fake.NewClientset()
	client.PrependReactor("list", "*", func(action k8stesting.Action) (bool, runtime.Object, error) {
		switch resource, all := action.GetResource(), action.GetNamespace() == ""; {
		case resource.Resource == "cronjobs", resource.Resource == "pods" && all:
			return true, nil, apierrors.NewForbidden(resource.GroupResource(), "", errors.New("no"))
		case resource.Resource == "secrets" && all: // a list that never ends
			return true, &corev1.SecretList{Continue: "next", RemainingItemCount: new(int64(500)), Items: make([]corev1.Secret, 2)}, nil
		}
		return false, nil, nil
	})
	search, now := keySearchOf(t, client), time.Unix(0, 0)
	search.now = func() time.Time { now = now.Add(2 * time.Second); return now }
	search.run(t.Context())
	if got := fmt.Sprint(search.coverage); got != "[6 of 506 secrets]" {
		t.Errorf("got coverage %s, want three pages of Secrets", got)
	}
	expectError(t, "gaps", errors.Join(search.failed...), "listing cronjobs in namespace vault", "listing pods: ")
	if !search.missedWorkloads {
		t.Error("an unsealer may be among the CronJobs that were not listed")
	}
}

func TestObjectReaders(t *testing.T) {
	named := func(namespace, name string) metav1.ObjectMeta {
		return metav1.ObjectMeta{Namespace: namespace, Name: name}
	}
	reads := func(verb string, names ...string) []rbacv1.PolicyRule {
		return []rbacv1.PolicyRule{{APIGroups: []string{""}, Resources: []string{"secrets"}, Verbs: []string{verb}, ResourceNames: names}}
	}
	bind := func(namespace, kind, role, user string) *rbacv1.RoleBinding {
		return &rbacv1.RoleBinding{ObjectMeta: named(namespace, user), RoleRef: rbacv1.RoleRef{Kind: kind, Name: role}, Subjects: []rbacv1.Subject{{Kind: "User", Name: user}}}
	}
	bindAll := func(role string, subject rbacv1.Subject) *rbacv1.ClusterRoleBinding {
		return &rbacv1.ClusterRoleBinding{ObjectMeta: named("", role), RoleRef: rbacv1.RoleRef{Kind: "ClusterRole", Name: role}, Subjects: []rbacv1.Subject{subject}}
	}
	client := fake.NewClientset(
		&rbacv1.ClusterRole{ObjectMeta: named("", "admin"), Rules: []rbacv1.PolicyRule{{APIGroups: []string{"*"}, Resources: []string{"*"}, Verbs: []string{"*"}}}},
		&rbacv1.ClusterRole{ObjectMeta: named("", "system:controller:gc"), Rules: reads("list")},
		&rbacv1.Role{ObjectMeta: named("vault", "this"), Rules: reads("get", "init")},
		&rbacv1.Role{ObjectMeta: named("vault", "another"), Rules: reads("get", "tls")},
		&rbacv1.Role{ObjectMeta: named("vault", "admin"), Rules: reads("delete")},
		bindAll("admin", rbacv1.Subject{Kind: "Group", Name: "system:masters"}),
		bindAll("system:controller:gc", rbacv1.Subject{Kind: "ServiceAccount", Namespace: "kube-system", Name: "gc"}),
		bind("vault", "Role", "this", "ann"), bind("vault", "ClusterRole", "admin", "bob"),
		bind("vault", "Role", "another", "no1"), bind("vault", "Role", "admin", "no2"), bind("other", "ClusterRole", "admin", "no3"),
	)
	id := objectID{kind: secretKind, namespace: "vault", name: "init"}
	if got, want := newObjectReaders(client).describe(t.Context(), id), "it can be read by User ann, User bob, Group system:masters, 1 Kubernetes component"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	client.PrependReactor("list", "clusterrolebindings", func(action k8stesting.Action) (bool, runtime.Object, error) {
		return true, nil, apierrors.NewForbidden(action.GetResource().GroupResource(), "", errors.New("no"))
	})
	wantOne(t, "without permission", []string{newObjectReaders(client).describe(t.Context(), id)}, "User ann, User bob, and possibly others (the kubeconfig user lacks")
}
