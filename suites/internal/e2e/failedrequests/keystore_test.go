package failedrequests

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/vault/custody"
)

// keyStore implements the methods of the key store and of its access log that only read.
type keyStore struct {
	custody.Store
	fault.CustodySwitch
	cluster *cluster
}

func (s keyStore) request(name string) error {
	switch s.cluster.next("key store: " + name) {
	case timeout:
		return fmt.Errorf("%w: %w", custody.ErrUnavailable, context.DeadlineExceeded)
	case forbidden:
		return custody.ErrDenied
	case serverError:
		return custody.ErrUnavailable
	}
	return nil
}

func (s keyStore) List(context.Context) ([]string, error) {
	if err := s.request("list"); err != nil {
		return nil, err
	}
	return slices.Sorted(maps.Keys(s.cluster.keyStore)), nil
}

func (s keyStore) Read(ctx context.Context, id string) (custody.Secret, error) {
	return s.ReadVersion(ctx, id, strconv.Itoa(len(s.cluster.keyStore[id])))
}

func (s keyStore) ReadVersion(_ context.Context, id, number string) (custody.Secret, error) {
	if err := s.request("read " + id); err != nil {
		return custody.Secret{}, err
	}
	versions := s.cluster.keyStore[id]
	if len(versions) == 0 {
		return custody.Secret{}, custody.ErrNotFound
	}
	return custody.Secret{Payload: []byte(versions[len(versions)-must(strconv.Atoi(number))].payload), Version: number}, nil
}

func (s keyStore) Versions(_ context.Context, id string) (all []custody.Version, _ error) {
	if err := s.request("versions of " + id); err != nil {
		return nil, err
	}
	for i, v := range s.cluster.keyStore[id] {
		all = append(all, custody.Version{Name: strconv.Itoa(len(s.cluster.keyStore[id]) - i), State: v.state})
	}
	return all, nil
}

func (s keyStore) Calls(context.Context, time.Time) ([]fault.CustodyCall, error) {
	if err := s.request("access log"); err != nil {
		return nil, err
	}
	return append(slices.Clone(s.cluster.accessLog), keyRead("vaultproof-system/vaultproof-runner")), nil
}

func keyRead(principal string) fault.CustodyCall {
	return fault.CustodyCall{At: time.Now(), Method: "AccessSecretVersion", Secret: "vault-unseal-share-0", Code: "OK", Principal: principal}
}
