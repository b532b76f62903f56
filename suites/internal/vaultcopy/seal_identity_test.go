package vaultcopy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"
	corev1 "k8s.io/api/core/v1"

	"github.com/vaultproof/vaultproof/fixtures/secretmanager"
	"github.com/vaultproof/vaultproof/fixtures/secretmanager/secretmanagertest"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/pkg/testkit/testnet"
	"github.com/vaultproof/vaultproof/pkg/testkit/testprogram"
	"github.com/vaultproof/vaultproof/suites/internal/vaultcopy/cloudlogin"
	"github.com/vaultproof/vaultproof/suites/internal/vaultcopy/cloudlogin/cloudlogintest"
)

// runWithCredential calls do as the trial of a copy. An error of do must be a failure of Vault.
func runWithCredential(t *testing.T, a *sealAccess, do func() error) Trial {
	t.Helper()
	trial, err := a.withCredential(t.Context(), "vault", func() (Trial, error) {
		err := do()
		if refused, ok := errors.AsType[*refusal](err); ok {
			return Trial{Stopped: true, Refused: []Hit{{Where: refused.Where, What: refused.What}}}, nil
		}
		return Trial{}, err
	})
	must(t, err)
	return trial
}

// tryToStart returns the trial of a copy that only starts.
func tryToStart(t *testing.T, a *sealAccess, l launch) Trial {
	t.Helper()
	l.count = 1
	return runWithCredential(t, a, func() error {
		c := l.spawn(t)
		return c.awaitAnswer(t.Context(), c.names[0])
	})
}

func TestACopyUsesWorkloadIdentity(t *testing.T) {
	t.Parallel()
	testnet.Isolated(t, copyUsesWorkloadIdentity)
}

func copyUsesWorkloadIdentity(t *testing.T) {
	const anyJWT = "eyJhbGci"
	cloud, old := startCloud(t), cmp.Or(*oldVault, testprogram.OldVault(t))
	variables := map[string]string{cloudlogin.MetadataHost: cloud.kms.TokenServer("vault", "vault")}
	s, err := cloudSource(googleSeal, "", variables, nil).read(googleSeal)
	must(t, err)
	o, root := startOriginal(t, launch{binary: old, seal: s, env: cloud.kms.SealEnv("vault", "vault")})
	// The snapshot is then encrypted with an older version than the empty copy.
	cloud.kms.ApplyKey(secretmanager.Key{Name: secretmanagertest.SealKey, Versions: 2})
	env := cloud.startProxy(t, o.seal, s.hosts)
	copied := launch{binary: *newVault, seal: s, env: env}

	expectOutput(t, tryToStart(t, o.seal, launch{binary: old, seal: s, env: env}), report.Go, "GO", anyJWT)
	trial := runWithCredential(t, o.seal, func() error {
		c := restoreAndCompare(t, o, copied)
		for _, host := range []string{otherAPI, googleTokenHost} {
			err := c.withClient(c.names[0], root.Token(), func(client *api.Client) error { return callAPI(client, host) })
			if log := fmt.Sprint(err, c.lastWords(t.Context(), c.names[0])); !strings.Contains(log, host) {
				t.Errorf("the copy did not try to reach %s: %v", host, err)
			}
		}
		return nil
	})
	expectOutput(t, trial, report.Go, "GO", anyJWT)
	if got := cloud.takeReached(); !slices.Equal(got, []string{googleKeyHost}) {
		t.Errorf("the copies reached %q, want only the key service", got)
	}

	expired := cloud.kms.Token("vault", "vault", func(c *secretmanagertest.Claims) { c.Expiry = time.Now().Add(-time.Hour) })
	s.login = func(context.Context) (cloudlogin.Credential, error) {
		return cloudlogin.Credential{Token: expired, Expiration: time.Now().Add(time.Hour)}, nil
	}
	expectOutput(t, tryToStart(t, o.seal, copied), report.CannotTell, "the token expired at", anyJWT)
}

func TestACopyUsesAnAWSRole(t *testing.T) {
	t.Parallel()
	testnet.Isolated(t, copyUsesAnAWSRole)
}

func copyUsesAnAWSRole(t *testing.T) {
	aws := cloudlogintest.StartAWS(t)
	settings := fmt.Sprintf(`, endpoint = %q, role_arn = %q, web_identity_token_file = "/token"`, aws.URL, cloudlogintest.Role)
	s, err := cloudSource(awsSeal, settings, nil, map[string]string{"AWS_ENDPOINT_URL_STS": aws.URL + "/sts"}).read(awsSeal)
	must(t, err)
	if s.settings["role_arn"] != "" {
		t.Fatal("the stanza of a copy has role_arn, so it would call STS")
	}
	// Vault has no setting for another STS, so the original gets the same role from the Pod Identity agent.
	o, _ := startOriginal(t, launch{binary: cmp.Or(*oldVault, testprogram.OldVault(t)), seal: s, env: []string{
		"AWS_CONTAINER_CREDENTIALS_FULL_URI=" + aws.URL + "/agent", "AWS_CONTAINER_AUTHORIZATION_TOKEN=" + cloudlogintest.PodToken,
	}})
	copied := launch{binary: *newVault, seal: s}
	trial := runWithCredential(t, o.seal, func() error {
		restoreAndCompare(t, o, copied)
		return nil
	})
	expectOutput(t, trial, report.Go, "GO", cloudlogintest.SessionToken)

	aws.Expired.Store(true)
	expectOutput(t, tryToStart(t, o.seal, copied), report.CannotTell, "(credential redacted) is expired", cloudlogintest.SessionToken)
}

func TestACopyHasNeitherTheIdentityNorTheCredentialInItsManifest(t *testing.T) {
	for kind, variable := range map[string]string{googleSeal: cloudlogin.MetadataHost, awsSeal: "AWS_SESSION_TOKEN"} {
		var vault corev1.Container
		for _, name := range identityVariables[kind] {
			vault.Env = append(vault.Env, corev1.EnvVar{Name: name, Value: "of-the-original"})
		}
		spec := corev1.PodSpec{Containers: []corev1.Container{vault}}
		a := &sealAccess{seal: &seal{kind: kind, variables: map[string]string{variable: cloudSecret}}, service: &keyService{}}
		a.applyTo(&spec, "seal")
		manifest := canonical(spec)
		if strings.Contains(manifest, "of-the-original") || strings.Contains(manifest, cloudSecret) {
			t.Errorf("%s: the manifest has the identity or the credential: %s", kind, manifest)
		}
		if !strings.Contains(manifest, `"key":"`+variable) {
			t.Errorf("%s: %s does not come from the Secret: %s", kind, variable, manifest)
		}
	}
}

func TestACopyTrustsTheCAsOfTheOriginal(t *testing.T) {
	for file, want := range map[string]string{"/token": cloudSecret, "/missing": ""} {
		s, err := cloudSource(googleSeal, `, credentials = "/user.json"`, map[string]string{"SSL_CERT_FILE": file}, nil).read(googleSeal)
		must(t, err)
		if got := s.files[strings.TrimPrefix(s.variables["SSL_CERT_FILE"], sealDir+"/")]; got != want {
			t.Errorf("with %s, the copy trusts %q, want %q", file, got, want)
		}
	}
}
