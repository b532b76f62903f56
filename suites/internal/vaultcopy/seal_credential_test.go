package vaultcopy

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vaultproof/vaultproof/pkg/base/egress"
	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/vaultcopy/cloudlogin"
)

// expectOutput checks the answer for a trial of the new version, and its text and JSON output.
func expectOutput(t *testing.T, trial Trial, answer report.Answer, want, secret string) {
	t.Helper()
	result := &Result{New: trial}
	var output strings.Builder
	must(t, report.VerboseSummary(&output, result.Report()))
	output.WriteString(canonical(result))
	if result.Report().Answer() != answer {
		t.Errorf("got the answer %s, want %s: %+v", result.Report().Answer(), answer, trial)
	}
	if !strings.Contains(output.String(), want) {
		t.Errorf("the output lacks %q:\n%s", want, &output)
	}
	if strings.Contains(output.String(), secret) {
		t.Errorf("the output contains the credential:\n%s", &output)
	}
}

func TestAnExpiredCredentialIsInconclusive(t *testing.T) {
	const token, short = "ya29.a0-the-short-lived-token", 4 * time.Minute
	type period struct{ from, to time.Duration }
	for name, c := range map[string]struct {
		kind     string
		lifetime time.Duration
		outage   period // of the token server
		failure  string // of the copy, which runs for ten minutes
		answer   report.Answer
		want     string
	}{
		"renewed in time":      {googleSeal, short, period{time.Minute, 2 * time.Minute}, "", report.Go, "GO"},
		"renewed too late":     {googleSeal, short, period{time.Minute, 7 * time.Minute}, "sealed", report.CannotTell, "renewal failed: unavailable"},
		"never renewed":        {googleSeal, short, period{time.Minute, time.Hour}, "", report.CannotTell, "credential expired at"},
		"a failed first login": {googleSeal, short, period{0, time.Second}, "", report.Go, "GO"},
		"no login":             {googleSeal, short, period{0, time.Hour}, "", report.CannotTell, "through Vault's pod: unavailable"},
		"expired when issued":  {awsSeal, -short, period{}, "", report.CannotTell, "this machine's clock"},
		"an expired session":   {awsSeal, short, period{}, token, report.CannotTell, "while the copy was running"},
		"a failure of Vault":   {awsSeal, time.Hour, period{}, "… " + token[9:] + " panic", report.No, "(credential redacted) panic"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				begin := time.Now()
				a := &sealAccess{seal: &seal{kind: c.kind, variables: map[string]string{}}}
				a.publish = func(context.Context, egress.Token) error { return nil }
				a.login = func(context.Context) (cloudlogin.Credential, error) {
					if now := time.Since(begin); now >= c.outage.from && now < c.outage.to {
						return cloudlogin.Credential{}, errors.New("unavailable")
					}
					return cloudlogin.Credential{Token: token, Expiration: time.Now().Add(c.lifetime)}, nil
				}
				trial, err := a.withCredential(t.Context(), "vault", func() (Trial, error) {
					time.Sleep(10 * time.Minute)
					if c.failure == "" {
						return Trial{}, nil
					}
					return Trial{Stopped: true, Refused: []Hit{{Where: "pod", What: c.failure}}}, nil
				})
				must(t, err)
				expectOutput(t, trial, c.answer, c.want, token[9:])
			})
		})
	}
}

func TestEachCopyGetsItsOwnSession(t *testing.T) {
	a, logins := &sealAccess{seal: &seal{kind: awsSeal, variables: map[string]string{}}}, 0
	a.login = func(context.Context) (cloudlogin.Credential, error) {
		logins++
		return cloudlogin.Credential{Token: fmt.Sprint("session-", logins), Expiration: time.Now().Add(time.Hour)}, nil
	}
	for _, want := range []string{"session-1", "session-2"} {
		got := ""
		_, err := a.withCredential(t.Context(), "vault", func() (Trial, error) {
			got = a.variables["AWS_SESSION_TOKEN"]
			return Trial{}, nil
		})
		must(t, err)
		if got != want {
			t.Errorf("the copy has %q, want %q", got, want)
		}
	}
}
