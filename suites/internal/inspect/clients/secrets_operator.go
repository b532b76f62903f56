package clients

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"
)

// operatorObject has the fields that this package reads from any Vault Secrets Operator object.
type operatorObject struct {
	Kind     string   `json:"kind"`
	Metadata metadata `json:"metadata"`
	Spec     struct {
		Address       string `json:"address"`
		ConnectionRef string `json:"vaultConnectionRef"`
		AuthRef       string `json:"vaultAuthRef"`
		GlobalRef     *struct {
			Namespace string `json:"namespace"`
			Name      string `json:"name"`
		} `json:"vaultAuthGlobalRef"`
		RefreshAfter string `json:"refreshAfter"`
		HMAC         bool   `json:"hmacSecretData"`
		Destination  struct {
			Name string `json:"name"`
		} `json:"destination"`
	} `json:"spec"`
	Status struct {
		Conditions  conditions `json:"conditions"`
		Valid       *bool      `json:"valid"`
		Error       string     `json:"error"`
		SecretMAC   string     `json:"secretMAC"`
		LastRenewal int64      `json:"lastRenewalTime"`
		LastRotated int64      `json:"lastRotation"`
	} `json:"status"`
}

// driftInterval is how often the operator reads a static secret that has an HMAC and no refreshAfter.
const driftInterval = time.Minute

// secretsOperator reads the VaultAuths of the Vault Secrets Operator, with their secrets.
func (v *Vault) secretsOperator(ctx context.Context, l *lister) ([]Store, error) {
	if installed, err := l.use(ctx, "secrets.hashicorp.com"); !installed {
		return nil, err
	}
	objects := map[string][]operatorObject{}
	for _, resource := range []string{"vaultconnections", "vaultauthglobals", "vaultauths", "vaultstaticsecrets", "vaultdynamicsecrets", "vaultpkisecrets"} {
		var err error
		if objects[resource], err = listAs[operatorObject](ctx, l, resource); err != nil {
			return nil, err
		}
	}
	auths, connections := objects["vaultauths"], objects["vaultconnections"]
	stores := make([]Store, len(auths))
	for i, auth := range auths {
		stores[i].Status = auth.status()
		if c := resolve(connections, auth.connectionRef(objects["vaultauthglobals"]), auth.Metadata.Namespace); c >= 0 {
			stores[i].Address = connections[c].Spec.Address
			stores[i].Ownership = v.owns(ctx, stores[i].Address, connections[c].Metadata.Namespace)
			if connection := connections[c].status(); connection.State == Broken {
				stores[i].State, stores[i].Detail = Broken, connection.String()
			}
		}
	}
	for _, o := range slices.Concat(objects["vaultstaticsecrets"], objects["vaultdynamicsecrets"], objects["vaultpkisecrets"]) {
		if i := resolve(auths, o.Spec.AuthRef, o.Metadata.Namespace); i >= 0 {
			stores[i].Secrets = append(stores[i].Secrets, o.secret())
		}
	}
	return stores, nil
}

// resolve returns the index of the object that a reference from a namespace names, or -1. An empty reference means
// "default" in the operator's namespace, which is only known if no other namespace has an object of that name.
func resolve(objects []operatorObject, ref, namespace string) int {
	if ref != "" && !strings.Contains(ref, "/") {
		ref = namespace + "/" + ref
	}
	matches := func(o operatorObject) bool {
		return o.Metadata.String() == ref || ref == "" && o.Metadata.Name == "default"
	}
	i := slices.IndexFunc(objects, matches)
	if i >= 0 && slices.ContainsFunc(objects[i+1:], matches) {
		return -1
	}
	return i
}

// connectionRef returns the vaultConnectionRef of a VaultAuth, which it may inherit from a VaultAuthGlobal.
func (o operatorObject) connectionRef(globals []operatorObject) string {
	if ref := o.Spec.GlobalRef; ref != nil && o.Spec.ConnectionRef == "" {
		if i := resolve(globals, cmp.Or(ref.Name, "default"), cmp.Or(ref.Namespace, o.Metadata.Namespace)); i >= 0 {
			return globals[i].Spec.ConnectionRef
		}
	}
	return o.Spec.ConnectionRef
}

// status prefers the Ready condition. Old versions of the operator have only status.valid, and only in some kinds.
func (o operatorObject) status() Status {
	status := o.Status.Conditions.ready(o.Kind + " " + o.Metadata.String())
	switch sync := o.Status.Conditions.find("SecretSynced"); {
	case status.State == Broken && sync.Status == "False":
		status.Detail = oneLine("not Ready (" + sync.Message + ")")
	case status.State != Unknown, o.Status.Valid == nil:
	case *o.Status.Valid:
		status.State, status.Detail = Working, ""
	default:
		status.State, status.Detail = Broken, oneLine("not valid ("+cmp.Or(o.Status.Error, "no reason given")+")")
	}
	return status
}

func (o operatorObject) secret() Secret {
	s := Secret{
		Status: o.status(), generation: o.Metadata.Generation, namespace: o.Metadata.Namespace, destination: o.Spec.Destination.Name,
		Synced: o.Status.SecretMAC != "" || o.Status.LastRenewal != 0 || o.Status.LastRotated != 0,
	}
	if o.Kind == "VaultStaticSecret" {
		// The operator sets this time after every read, not only after a transition.
		s.Refreshed = o.Status.Conditions.find("Ready").LastTransitionTime.Time
		s.Interval, _ = time.ParseDuration(o.Spec.RefreshAfter)
		if s.Interval <= 0 && o.Spec.HMAC {
			s.Interval = driftInterval
		}
	}
	return s
}
