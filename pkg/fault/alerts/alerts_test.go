package alerts

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/onsi/gomega"
	v1 "github.com/prometheus/client_golang/api/prometheus/v1"
	"github.com/prometheus/common/model"

	"github.com/vaultproof/vaultproof/pkg/report"
)

// scripted has alerts that are pending, firing and resolved at the given seconds after its start.
type scripted struct {
	v1.API
	start    time.Time
	alerts   map[model.LabelValue][3]float64
	downFrom float64
}

func (s scripted) Alerts(context.Context) (result v1.AlertsResult, err error) {
	now := time.Since(s.start).Seconds()
	if now >= s.downFrom {
		return result, errors.New("connection refused")
	}
	for name, at := range s.alerts {
		alert := v1.Alert{Labels: model.LabelSet{model.AlertNameLabel: name, "pod": "vault-0"}, State: v1.AlertStatePending}
		if now >= at[1] {
			alert.State = v1.AlertStateFiring
		}
		if now >= at[0] && now < at[2] {
			result.Alerts = append(result.Alerts, alert)
		}
	}
	return result, nil
}

func selected(t *testing.T, texts ...string) []Selector {
	t.Helper()
	selectors, err := Select("vault", texts)
	gomega.NewWithT(t).Expect(err).NotTo(gomega.HaveOccurred())
	return selectors
}

// duringFault watches a fault that lasts from 10.5 s to 70.5 s.
func duringFault(t *testing.T, s scripted) (w *Watch, from, to time.Time) {
	s.start = time.Now()
	w = &Watch{api: s}
	w.start(t.Context())
	t.Cleanup(w.Close)
	from = time.Now().Add(10500 * time.Millisecond)
	to = from.Add(time.Minute)
	time.Sleep(time.Until(to))
	return w, from, to
}

func TestOnlyAlertsThatBeginDuringTheFaultCount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := gomega.NewWithT(t)
		w, from, to := duringFault(t, scripted{downFrom: 999, alerts: map[model.LabelValue][3]float64{
			"Resolves": {20, 40, 60}, "Stays": {30, 50, 999}, "Firing": {0, 0, 999}, "Pending": {5, 30, 80},
			"Past": {0, 0, 5}, "Late": {60, 90, 100},
		}})
		got := w.During(t.Context(), from, to)
		g.Expect(time.Since(to)).To(gomega.BeNumerically("<=", pollInterval), "it must not wait for an alert to resolve")
		g.Expect(got.Lines()).To(gomega.HaveExactElements(
			gomega.MatchRegexp(`^Resolves{pod="vault-0"} fired after (29|30).*, and resolved$`),
			gomega.MatchRegexp(`^Stays{pod="vault-0"} fired after (39|40)[.0-9]* s$`)))
		g.Expect(Expect(got, selected(t, "Resolves", "Stays"))).To(gomega.Succeed())
		for _, name := range []string{"Past", "Late", "Unknown"} {
			g.Expect(Expect(got, selected(t, "Firing", name))).To(gomega.MatchError(ErrNotFired), name)
		}
		for _, name := range []string{"Firing", "Pending"} {
			err := Expect(got, selected(t, name))
			g.Expect(err).To(gomega.MatchError(gomega.ContainSubstring("proves nothing")))
			g.Expect(err).NotTo(gomega.MatchError(ErrNotFired))
		}
	})
}

func TestAnAlertOfAnotherNamespaceCountsOnlyIfItIsNamed(t *testing.T) {
	g := gomega.NewWithT(t)
	in := func(namespace string) []report.Alert {
		return []report.Alert{{Name: "Vault-Down", Labels: map[string]string{"namespace": namespace, "cluster": "eu"}}}
	}
	for _, c := range []struct {
		expected, namespace string
		counts              bool
	}{
		{"Vault-Down", "vault", true},
		{"Vault-Down", "", true},
		{"Vault-Down", "vault-prod", false},
		{`Vault-Down{namespace="shop"}`, "shop", true},
		{`Vault-Down{namespace="shop"}`, "vault", false},
		{`Vault-Down {namespace=~"shop|web", cluster='eu'}`, "web", true},
		{`Vault-Down{cluster="eu"}`, "shop", false},
		{`Vault-Down{cluster="us"}`, "vault", false},
		{`Vault-Down{}`, "vault", true},
		{`Vault-Down{ cluster != "us" , } `, "vault", true},
		{`Vault-Down{cluster!~"e."}`, "vault", false},
		{`Vault-Down{cluster="e."}`, "vault", false},
		{`Vault-Down{cluster=~"e"}`, "vault", false},
		{`Vault-Down{"cluster"=~"\\w{2}",absent=""}`, "vault", true},
		{"Vault-Down{cluster=~`\\w+`}", "vault", true},
		{`Vault-Down{namespace='a\'"\\,}'}`, `a'"\,}`, true},
	} {
		want := gomega.MatchError(ErrNotFired)
		if c.counts {
			want = gomega.Succeed()
		}
		g.Expect(Expect(&report.Alerts{Fired: in(c.namespace)}, selected(t, c.expected))).To(want, "%+v", c)
	}
	plain := selected(t, "Vault-Down")
	g.Expect(Expect(&report.Alerts{Fired: in("shop")}, plain)).To(gomega.MatchError(gomega.ContainSubstring(`Vault-Down{namespace="shop"}`)))
	g.Expect(Expect(&report.Alerts{Earlier: in("shop")}, plain)).To(gomega.MatchError(ErrNotFired))
	for _, invalid := range []string{
		`A{namespace=shop}`, `A{namespace="shop"`, `{namespace="shop"}`, `A{a=~"("}`,
		`A{a="b" c="d"}`, `A{a="b"}x`, `A{,}`, `A{a=="b"}`, `A{a="\q"}`,
	} {
		g.Expect(Select("vault", []string{invalid})).Error().To(gomega.MatchError(gomega.ContainSubstring(invalid)))
	}
}

func TestAFaultWaitsUntilItsAlertHasResolved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := scripted{start: time.Now(), downFrom: 999, alerts: map[model.LabelValue][3]float64{"Down": {0, 99, 20}, "Other": {0, 0, 999}}}
		w := &Watch{api: s}
		w.start(t.Context())
		defer w.Close()
		w.AwaitQuiet(t.Context(), selected(t, `Other{namespace="shop"}`), func(step string) { t.Error(step) })
		w.AwaitQuiet(t.Context(), selected(t, "Down"), func(string) {})
		gomega.NewWithT(t).Expect(time.Since(s.start)).To(gomega.BeNumerically("~", 20*time.Second, pollInterval))
	})
}

func TestLostPrometheusStopsTheRunAndProvesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := gomega.NewWithT(t)
		w, from, to := duringFault(t, scripted{downFrom: 30})
		g.Expect(w.Err()).To(gomega.MatchError(gomega.ContainSubstring("connection refused")))
		err := Expect(w.During(t.Context(), from, to), selected(t, "Any"))
		g.Expect(err).To(gomega.MatchError(gomega.ContainSubstring("cannot tell")))
		g.Expect(err).NotTo(gomega.MatchError(ErrNotFired))
	})
}

func TestStopExpression(t *testing.T) {
	for result, want := range map[string]gomega.OmegaMatcher{
		`"vector","result":[]`:                                                  gomega.Succeed(),
		`"vector","result":[{"metric":{},"value":[1,"0"]}]`:                     gomega.MatchError(gomega.ContainSubstring("is true")),
		`"scalar","result":[1,"0"]`:                                             gomega.Succeed(),
		`"scalar","result":[1,"1"]`:                                             gomega.MatchError(gomega.ContainSubstring("is true")),
		`"vector","result":[]},"warnings":["no store for zone-a"],"x":{`:        gomega.MatchError(gomega.ContainSubstring("may be partial")),
		`"vector","result":[]},"warnings":["PromQL info: not a counter"],"x":{`: gomega.Succeed(),
		`"scalar","result":[1,"1"]},"warnings":["no store for zone-a"],"x":{`:   gomega.MatchError(gomega.ContainSubstring("is true")),
		`"matrix","result":[]`:                                                  gomega.MatchError(gomega.ContainSubstring("instant vector")),
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			response := noAlerts
			if r.FormValue("query") != "" {
				response = `{"status":"success","data":{"resultType":` + result + `}}`
			}
			_, _ = w.Write([]byte(response))
		}))
		w := Start(t.Context(), Server{Address: server.URL}, "up == 0")
		w.Close()
		server.Close()
		gomega.NewWithT(t).Expect(w.Err()).To(want, result)
	}
}

func TestErrorsOmitCredentials(t *testing.T) {
	g := gomega.NewWithT(t)
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }))
	defer server.Close()
	w := Start(t.Context(), Server{Address: strings.Replace(server.URL, "//", "//secret:secret@", 1) + "/secret?token=secret"}, "")
	w.Close()
	for _, err := range []error{w.Err(), Server{Address: "http://user:secret/@host"}.Check(), Server{Address: "user:secret@host"}.Check()} {
		g.Expect(err).To(gomega.MatchError(gomega.Not(gomega.ContainSubstring("secret"))))
	}
}
