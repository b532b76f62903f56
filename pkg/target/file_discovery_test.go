package target

import (
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/pkg/testkit/testutil"
)

const unsealCall = `vault operator unseal "$KEY"`

// discovered returns what a run knows about a Vault, without the sources of that knowledge.
func discovered(t *testing.T, s setup, file File) map[string]any {
	t.Helper()
	vault := s.find(t, file)
	traits, err := vault.Traits(t.Context())
	testutil.Must(t, err)
	active, err := vault.ActiveServices(t.Context())
	testutil.Must(t, err)
	placement, err := vault.HelperPlacement(t.Context())
	testutil.Must(t, err)
	all := map[string]any{
		"ActiveService": vault.ActiveService, "ActiveServices": active, "HeadlessService": vault.HeadlessService,
		"ClientServices": vault.ClientServices, "ListenerHost": vault.listens.host, "PullSecrets": placement.PullSecrets,
	}
	traits.How, traits.Unknown = nil, nil
	for field, value := range reflect.ValueOf(traits).Fields() {
		all[field.Name] = value.Interface()
	}
	return all
}

// fieldsOf returns the paths of a struct's exported fields.
func fieldsOf(typ reflect.Type, prefix string) (paths []string) {
	for field := range typ.Fields() {
		switch {
		case !field.IsExported():
		case field.Type.Kind() == reflect.Struct:
			paths = append(paths, fieldsOf(field.Type, prefix+field.Name+".")...)
		default:
			paths = append(paths, prefix+field.Name)
		}
	}
	return paths
}

func TestNoFieldOfTheTargetFileDisablesDiscovery(t *testing.T) {
	s := helmRaft()
	s.port = 8443 // the second listener
	s.config = map[string]string{"vault.hcl": tcpListener + strings.Replace(tcpListener, "[::]:8200", "10.0.0.1:8443", 1) + `storage "raft" {}`}
	s.objects = append(s.objects, cronJob("secrets", "* * * * *", false, shellContainer(unsealCall)), serviceOf("secrets", "proxy", "10.0.0.9", nil))
	s.edit = func(set *appsv1.StatefulSet) {
		set.Spec.Template.Spec.ImagePullSecrets = []corev1.LocalObjectReference{{Name: "mirror"}}
	}
	type changes = map[string]any
	// Each file may change only what it states.
	cases := map[string]struct {
		file File
		want changes
	}{
		"Namespace":         {file: File{Namespace: "secrets"}},
		"StatefulSet":       {file: File{StatefulSet: "v"}},
		"Container":         {file: File{Container: "vault"}},
		"Services.Active":   {File{Services: FileServices{Active: "proxy"}}, changes{"ActiveService": "proxy", "ActiveServices": []string{"proxy", "v-active"}}},
		"Services.Headless": {file: File{Services: FileServices{Headless: "v-internal"}}},
		"Services.Clients":  {File{Services: FileServices{Clients: []string{"proxy", "v"}}}, changes{"ClientServices": []string{"proxy", "v", "v-active"}}},
		"TLS.Plaintext":     {file: File{TLS: FileTLS{Plaintext: new(true)}}},
		"TLS.ServerName":    {file: File{TLS: FileTLS{ServerName: "vault.example.org"}}},
		"TLS.CAFile":        {file: File{TLS: FileTLS{CAFile: "ca.crt"}}},
		"TLS.CAConfigMap":   {file: File{TLS: FileTLS{CAConfigMap: "ca"}}},
		"TLS.CASecret":      {file: File{TLS: FileTLS{CASecret: "ca"}}},
		"TLS.CAKey":         {file: File{TLS: FileTLS{CASecret: "ca", CAKey: "tls.crt"}}},
		"Ingress":           {File{Ingress: []FileIngress{{Host: "vault.example.org", Address: "203.0.113.5"}}}, changes{"Entrance": true}},
		"Port":              {file: File{Port: 8443}},
		"ActiveLabel":       {File{ActiveLabel: "leader"}, changes{"ActiveLabel": "leader", "ActiveService": "v", "ActiveRoute": false}},
		"TokenFile":         {file: File{TokenFile: "token"}},
		"SharesFile":        {file: File{SharesFile: "keys"}},
		"Unsealer":          {File{Unsealer: "our CronJob"}, changes{"Unsealer": "our CronJob", "Unsealing": UnsealDeclared}},
		"Fence":             {File{Fence: "our operator"}, changes{"Fence": true}},
		"Storage":           {file: File{Storage: "raft"}},
		"StandbyReads":      {file: File{StandbyReads: new(false)}},
		"Outside":           {file: File{Outside: "probe.example.org:443"}},
		"Probes":            {file: File{Probes: []FileProbe{{Name: "shop"}}}},
		"ClientBudget":      {file: File{ClientBudget: "2m"}},
		"Backup.External":   {file: File{Backup: FileBackup{External: "disk snapshots"}}},
		"Backup.MaxAge":     {file: File{Backup: FileBackup{MaxAge: "26h"}}},

		"PerformanceMultiplier":    {File{PerformanceMultiplier: 1}, changes{"PerformanceMultiplier": 1}},
		"Helpers.Namespace":        {file: File{Helpers: FileHelpers{Namespace: "tools"}}},
		"Helpers.NodeSelector":     {file: File{Helpers: FileHelpers{NodeSelector: map[string]string{"pool": "tools"}}}},
		"Helpers.Tolerations":      {file: File{Helpers: FileHelpers{Tolerations: []FileToleration{{Key: "tools"}}}}},
		"Helpers.ImagePullSecrets": {File{Helpers: FileHelpers{ImagePullSecrets: []string{"mine"}}}, changes{"PullSecrets": []string{"mine", "mirror"}}},
	}
	// Deployment selects another workload, and TestCustodyAddsToTheConfigMap covers Custody.
	covered := append(slices.Collect(maps.Keys(cases)), "Deployment", "Custody")
	for _, field := range fieldsOf(reflect.TypeFor[File](), "") {
		if !slices.Contains(covered, field) {
			t.Errorf("field %s has no case", field)
		}
	}
	without := discovered(t, s, File{})
	if without["UnsealEvery"] != time.Minute || without["Port"] != 8443 || without["ListenerHost"] != "10.0.0.1" {
		t.Fatalf("discovery without a file found %v", without)
	}
	for field, c := range cases {
		want := maps.Clone(without)
		maps.Copy(want, c.want)
		for name, got := range discovered(t, s, c.file) {
			if !reflect.DeepEqual(got, want[name]) {
				t.Errorf("with %s, %s is %v, want %v", field, name, got, want[name])
			}
		}
	}
}

func TestContainerAloneFindsAStatefulSet(t *testing.T) {
	s := helmRaft()
	s.labels, s.container = map[string]string{"app": "keeper"}, "server"
	if vault := s.withServices().find(t, File{Container: "server"}); vault.StatefulSet != "v" {
		t.Errorf("found %s", vault.Workload())
	}
}

func TestCustodyAddsToTheConfigMap(t *testing.T) {
	const endpoint = "store.example.org:443"
	for name, c := range map[string]struct {
		project, want string
		labels        map[string]string
	}{
		"the same project": {project: "prod", want: endpoint},
		"another project":  {project: "staging"},
		"a sandbox":        {project: "prod", labels: map[string]string{SandboxLabel: "team"}},
	} {
		vault := &Target{Client: clusterWithKeyStore(c.labels, endpoint), Namespace: "team"}
		data, err := vault.custodyData(t.Context(), File{Custody: &FileCustody{Project: c.project, Prefix: "keeper"}})
		testutil.Must(t, err)
		if data["endpoint"] != c.want {
			t.Errorf("%s: the endpoint is %q, want %q", name, data["endpoint"], c.want)
		}
	}
}

func TestTheScheduleOfADescribedUnsealer(t *testing.T) {
	for name, c := range map[string]struct {
		described, namespace, script string
		suspended                    bool
		every                        time.Duration
		unsealing                    Unsealing
	}{
		"in words":             {"our CronJob", "secrets", unsealCall, false, time.Minute, UnsealDeclared},
		"by reference":         {"CronJob ops/job", "ops", "/unknown-program", false, time.Minute, UnsealDeclared},
		"in kubectl's form":    {"cronjob/job", "secrets", "/unknown-program", false, time.Minute, UnsealDeclared},
		"an unrelated CronJob": {"our CronJob", "secrets", "/backup", false, 0, UnsealDeclared},
		"it is suspended":      {"our CronJob", "secrets", unsealCall, true, 0, UnsealInferred},
		"another is suspended": {"Ansible", "secrets", unsealCall, true, 0, UnsealDeclared},
	} {
		s := helmRaft()
		s.objects = append(s.objects, cronJob(c.namespace, "* * * * *", c.suspended, shellContainer(c.script)))
		traits, err := s.find(t, File{Unsealer: c.described}).Traits(t.Context())
		testutil.Must(t, err)
		if traits.UnsealEvery != c.every {
			t.Errorf("%s: UnsealEvery = %s, want %s", name, traits.UnsealEvery, c.every)
		}
		if traits.Unsealing != c.unsealing {
			t.Errorf("%s: Unsealing = %d, want %d", name, traits.Unsealing, c.unsealing)
		}
	}
}
