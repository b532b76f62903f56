package vaultcopy

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/vaultproof/vaultproof/pkg/vault/ceremony"
	"github.com/vaultproof/vaultproof/suites/internal/errortext"
	"github.com/vaultproof/vaultproof/suites/internal/vaultcopy/behavior"
)

// sectionLimit is the time for each section of the requests. It only shrinks the sample on a slow connection.
const sectionLimit = 30 * time.Second

// partRequests is the Unread.Part for a comparison of requests that did not complete.
const partRequests = "requests to both versions"

// adminAccess is the most privileged access to a copy that the rehearsal can get.
type adminAccess struct {
	pod   string // the active one
	token string
	// notRoot is nil for a root token, and otherwise the reason why there is none.
	notRoot error
}

// adminAccess generates a root token in the copy, which the original does not accept. The user's token therefore needs
// no permission to read secrets or to issue credentials. Without keys, it falls back to the token in the snapshot.
func (r *session) adminAccess(ctx context.Context, vault *raftCopy) (adminAccess, error) {
	admin := adminAccess{token: r.past.token}
	err := vault.until(ctx, electionTimeout, vault.names[0], "", "a pod is active", func(ctx context.Context, _ *api.Client) error {
		active, err := vault.active(ctx)
		admin.pod = active.pod
		return err
	})
	if err != nil {
		return admin, err
	}
	err = vault.withClient(admin.pod, admin.token, func(client *api.Client) error {
		self, _ := client.Auth().Token().LookupSelfWithContext(ctx) // a token that fails here is not used as root
		policies, _ := self.TokenPolicies()
		switch {
		case slices.Contains(policies, "root"):
		case len(r.original.unseal) == 0:
			admin.notRoot = errors.New("pass --keys-file with the recovery keys")
		default:
			client.SetClientTimeout(responseTimeout)
			var root []byte
			root, admin.notRoot = ceremony.Root(ctx, client, r.original.keys, nil)
			if admin.notRoot == nil {
				admin.token = string(root)
			}
		}
		return nil
	})
	return admin, err
}

// recordBehavior selects probes and sends them to the copy on the current version.
func (r *session) recordBehavior(ctx context.Context, vault *raftCopy) error {
	slog.Info("sending probes to the copy on the current version")
	admin, err := r.adminAccess(ctx, vault)
	if err != nil {
		return err
	}
	if admin.notRoot != nil {
		r.result.OmitRootProbes(admin.notRoot)
	}
	err = vault.withClient(admin.pod, admin.token, func(client *api.Client) (err error) {
		r.baseline, err = behavior.Record(ctx, client, vault.standInsFor(admin.pod), sectionLimit)
		return err
	})
	if err != nil && ctx.Err() == nil {
		r.notRecorded = "on the current version, " + errortext.Why(err)
		return nil
	}
	return err
}

// testNewVersion sends the recorded probes to the copy on the new version.
func (r *session) testNewVersion(ctx context.Context, vault *raftCopy, trial *Trial) error {
	admin, err := r.adminAccess(ctx, vault)
	if err != nil {
		return err
	}
	switch {
	case r.baseline == nil:
		r.result.omitRequests(cmp.Or(r.notRecorded, "the copy on the current version failed"))
	case admin.notRoot != nil && !r.result.Limited:
		r.result.omitRequests("cannot generate a root token on the new version: " + errortext.Why(admin.notRoot))
	default:
		return r.compareBehavior(ctx, vault, admin, trial)
	}
	return nil
}

func (r *session) compareBehavior(ctx context.Context, vault *raftCopy, admin adminAccess, trial *Trial) error {
	slog.Info("sending the same probes to the copy on the new version")
	token := admin.token
	if r.result.Limited {
		token = r.past.token
	}
	var compared *behavior.Result
	err := vault.withClient(admin.pod, token, func(client *api.Client) (err error) {
		compared, err = r.baseline.Compare(ctx, client, vault.standInsFor(admin.pod))
		return err
	})
	switch {
	case err == nil:
		r.result.addRequests(compared, !r.result.Limited, trial)
	case ctx.Err() != nil:
		return err
	case vault.exited(ctx, admin.pod):
		return &refusal{"pod " + admin.pod, "Vault exited during the probes; " + vault.lastWords(ctx, admin.pod)}
	default:
		r.result.omitRequests("on the new version, " + errortext.Why(err))
	}
	return nil
}

func (r *Result) omitRequests(why string) {
	part := partRequests
	if r.Drill {
		part = "probes"
	}
	r.Unread = append(r.Unread, Unread{Part: part, Why: why, Blocks: true})
}

// standInsFor returns the stand-ins as one pod of the copy reaches them.
func (c *raftCopy) standInsFor(pod string) behavior.StandIns {
	if c.standIn == nil {
		return nil
	}
	return func(ctx context.Context, kind behavior.StandIn) (behavior.Endpoint, error) {
		return c.standIn(ctx, pod, kind)
	}
}

// addRequests records what was compared and what was not, and adds the requests that the new version breaks to
// its trial.
func (r *Result) addRequests(compared *behavior.Result, asRoot bool, trial *Trial) {
	r.Coverage = &compared.Coverage
	for area, n := range compared.Compared {
		r.Compared[string(area)] = n
	}
	for i, u := range r.Unread {
		if u.Part == partDeniedEngines && asRoot {
			r.Unread[i].Why, r.Unread[i].Blocks = u.Why+" in this Vault, so only the probes of the copies sample them", false
		}
	}
	trial.KnownChanges = map[string]string{}
	for _, d := range compared.Changed {
		trial.KnownChanges[d.Request] = d.Known
		r.Changed = append(r.Changed, Hit{Where: d.Request, What: d.Change})
	}
	var blocked []string
	for _, o := range compared.Omitted {
		if o.Blocks {
			blocked = append(blocked, o.What+": "+o.Why)
		} else {
			r.Unread = append(r.Unread, Unread{Part: o.What, Why: o.Why})
		}
	}
	if len(blocked) > 0 { // in one entry, because its Part becomes the ID of a check
		r.omitRequests(strings.Join(blocked, "; "))
	}
	for _, d := range compared.Broken {
		trial.KnownChanges[d.Request] = d.Known
		trial.Refused = append(trial.Refused, Hit{Where: d.Request, What: d.Change})
	}
}
