package walk

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/vaultproof/vaultproof/pkg/testkit/testvault"
)

func seeded(seed uint64) *rand.Rand { return rand.New(rand.NewPCG(seed, 0)) }

func TestListPagesUpToTheLimit(t *testing.T) {
	for _, c := range []struct {
		total    int
		selector string
		want     string
	}{
		{pageSize + 1, "", "251 of 251 pods"},
		{MaxObjects + 700, "", "20000 of 20700 pods"},
		{MaxObjects + 700, "app=web", "20000 of 20001 or more pods"},
	} {
		list := func(_ context.Context, o metav1.ListOptions) (*corev1.PodList, error) {
			from, _ := strconv.Atoi(o.Continue)
			page := &corev1.PodList{Items: make([]corev1.Pod, min(int(o.Limit), c.total-from))}
			if left := int64(c.total - from - len(page.Items)); left > 0 {
				if page.Continue = strconv.Itoa(from + len(page.Items)); o.LabelSelector == "" {
					page.RemainingItemCount = &left
				}
			}
			return page, nil
		}
		visited := 0
		coverage, err := List(t.Context(), "pods", list, metav1.ListOptions{LabelSelector: c.selector}, func(*corev1.Pod) error { visited++; return nil })
		if err != nil || coverage.String() != c.want || visited != coverage.Checked {
			t.Errorf("visited %d, coverage %s (%v), want %s", visited, coverage, err, c.want)
		}
	}
}

func TestListEndsAtAnErrorOfTheVisitor(t *testing.T) {
	list := func(context.Context, metav1.ListOptions) (*unstructured.UnstructuredList, error) {
		return &unstructured.UnstructuredList{Items: make([]unstructured.Unstructured, 3)}, nil
	}
	stop := errors.New("stop")
	coverage, err := List(t.Context(), "routes", list, metav1.ListOptions{}, func(*unstructured.Unstructured) error { return stop })
	if !errors.Is(err, stop) || coverage.Checked != 1 {
		t.Errorf("got %s (%v), want the visitor's error at the first object", coverage, err)
	}
}

func TestSampleFollowsTheSeed(t *testing.T) {
	keys := make([]int, 1000)
	for i := range keys {
		keys[i] = i
	}
	sample := func(seed uint64, limit int) []int {
		got, coverage, err := Sample(t.Context(), seeded(seed), "roles", keys, limit, func(_ context.Context, key int) (int, error) { return key, nil })
		if want := min(limit, len(keys)); err != nil || len(slices.Compact(got)) != want || !slices.IsSorted(got) || coverage.Checked != want || coverage.Total != len(keys) {
			t.Fatalf("got %d results and %s (%v), want %d distinct ones in order", len(got), coverage, err, want)
		}
		return got
	}
	if !slices.Equal(sample(1, 20), sample(1, 20)) || slices.Equal(sample(1, 20), sample(2, 20)) {
		t.Error("the sample does not depend on the seed only")
	}
	sample(1, 5000)
}

// A lower bound on the time holds on a machine of any speed.
func TestClientsShareTheRate(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, `{"data": {"keys": [%q]}}`, r.Header.Get(api.AuthHeaderName))
	}))
	defer server.Close()
	client, err := api.NewClient(&api.Config{Address: server.URL})
	if err != nil {
		t.Fatal(err)
	}
	client.SetToken("reader")
	clients := make([]*api.Client, concurrency+Rate/5)
	for i := range clients {
		if clients[i], err = Limit(client); err != nil {
			t.Fatal(err)
		}
	}
	started := time.Now()
	tokens, _, err := Sample(t.Context(), nil, "clients", clients, len(clients), func(ctx context.Context, c *api.Client) ([]string, error) { return Keys(ctx, c, "sys") })
	if err != nil || !slices.Equal(tokens[0], []string{"reader"}) {
		t.Fatalf("got %v (%v), want requests with the original token", tokens, err)
	}
	if took := time.Since(started); took < 190*time.Millisecond {
		t.Errorf("%d requests took %s, want at least 200ms at %d per second", len(clients), took, Rate)
	}
}

func TestLookupsWithARealVault(t *testing.T) {
	v := testvault.Start(t)
	root := v.Root()
	create := func(request api.TokenCreateRequest) *api.SecretAuth {
		secret, err := root.Auth().Token().Create(&request)
		if err != nil {
			t.Fatal(err)
		}
		return secret.Auth
	}
	app := create(api.TokenCreateRequest{Policies: []string{"app"}, TTL: "1h", DisplayName: "app", Renewable: new(false)})
	revoked := create(api.TokenCreateRequest{Policies: []string{"app"}, TTL: "1h"})
	paths, _, err := Leases(t.Context(), root, seeded(1), "auth/")
	if err != nil || len(paths) != 1 || paths[0].Path != "auth/token/create" || len(paths[0].IDs) != 2 {
		t.Fatalf("got the leases %+v (%v), want two at auth/token/create", paths, err)
	}
	if err := root.Auth().Token().RevokeAccessor(revoked.Accessor); err != nil {
		t.Fatal(err)
	}

	tokens, coverage, err := LookupTokens(t.Context(), root, seeded(1), []string{revoked.Accessor, app.Accessor}, MaxTokens)
	if err != nil || len(tokens) != 1 || coverage.Checked != 2 {
		t.Fatalf("got %+v of %s (%v), want only the valid token", tokens, coverage, err)
	}
	if got := tokens[0]; got.DisplayName != "token-app" || got.Renewable || got.Root() || got.CreationTTL != time.Hour || !got.Expires.After(got.Created) {
		t.Errorf("got %+v, want the settings of the token", got)
	}
	leases, _, err := LookupLeases(t.Context(), root, seeded(1), "leases", append(paths[0].IDs, "auth/token/create/gone"), MaxLeases)
	if err != nil || len(leases) == 0 || len(leases) > 2 || leases[0].Expires.IsZero() {
		t.Errorf("got %+v (%v), want the existing leases with their expiry", leases, err)
	}
	// Vault also returns 403 for a revoked token, which must not hide a missing permission.
	if _, _, err := LookupTokens(t.Context(), v.Client(app.ClientToken), seeded(1), []string{app.Accessor}, MaxTokens); !Denied(err) {
		t.Errorf("a lookup without permission: got %v, want a denied request", err)
	}
}
