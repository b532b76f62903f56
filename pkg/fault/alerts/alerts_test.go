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
			"Resolves": {20, 40, 100}, "Stays": {30, 50, 999}, "Firing": {0, 0, 999}, "Pending": {5, 30, 80},
			"Past": {0, 0, 5}, "Late": {60, 90, 100},
		}})
		got := w.During(t.Context(), from, to)
		g.Expect(got.Lines()).To(gomega.HaveExactElements(
			gomega.MatchRegexp(`^Resolves{pod="vault-0"} fired after (29|30).*, and resolved$`),
			gomega.MatchRegexp(`^Stays{pod="vault-0"} fired after (39|40).*, and did not resolve$`)))
		g.Expect(Expect(got, []string{"Resolves", "Stays"})).To(gomega.Succeed())
		for _, name := range []string{"Past", "Late", "Unknown"} {
			g.Expect(Expect(got, []string{"Firing", name})).To(gomega.MatchError(ErrNotFired), name)
		}
		for _, name := range []string{"Firing", "Pending"} {
			err := Expect(got, []string{name})
			g.Expect(err).To(gomega.MatchError(gomega.ContainSubstring("proves nothing")))
			g.Expect(err).NotTo(gomega.MatchError(ErrNotFired))
		}
	})
}

func TestAFaultWaitsUntilItsAlertHasResolved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := scripted{start: time.Now(), downFrom: 999, alerts: map[model.LabelValue][3]float64{"Down": {0, 99, 20}, "Other": {0, 0, 999}}}
		w := &Watch{api: s}
		w.start(t.Context())
		defer w.Close()
		w.AwaitQuiet(t.Context(), []string{"Down"})
		gomega.NewWithT(t).Expect(time.Since(s.start)).To(gomega.BeNumerically("~", 20*time.Second, pollInterval))
	})
}

func TestLostPrometheusStopsTheRunAndProvesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := gomega.NewWithT(t)
		w, from, to := duringFault(t, scripted{downFrom: 30})
		g.Expect(w.Err()).To(gomega.MatchError(gomega.ContainSubstring("connection refused")))
		err := Expect(w.During(t.Context(), from, to), []string{"Any"})
		g.Expect(err).To(gomega.MatchError(gomega.ContainSubstring("cannot tell")))
		g.Expect(err).NotTo(gomega.MatchError(ErrNotFired))
	})
}

func TestStopExpression(t *testing.T) {
	for result, want := range map[string]gomega.OmegaMatcher{
		`"vector","result":[]`:                              gomega.Succeed(),
		`"vector","result":[{"metric":{},"value":[1,"0"]}]`: gomega.MatchError(gomega.ContainSubstring("is true")),
		`"scalar","result":[1,"0"]`:                         gomega.Succeed(),
		`"scalar","result":[1,"1"]`:                         gomega.MatchError(gomega.ContainSubstring("is true")),
		`"matrix","result":[]`:                              gomega.MatchError(gomega.ContainSubstring("instant vector")),
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			_, _ = w.Write([]byte(`{"status":"success","data":{"alerts":[],"resultType":` + result + `}}`))
		}))
		w := Start(t.Context(), server.URL, "up == 0")
		w.Close()
		server.Close()
		gomega.NewWithT(t).Expect(w.Err()).To(want, result)
	}
}

func TestErrorsOmitCredentials(t *testing.T) {
	g := gomega.NewWithT(t)
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }))
	defer server.Close()
	w := Start(t.Context(), strings.Replace(server.URL, "//", "//secret:secret@", 1)+"/secret?token=secret", "")
	w.Close()
	for _, err := range []error{w.Err(), CheckAddress("http://user:secret/@host"), CheckAddress("user:secret@host")} {
		g.Expect(err).To(gomega.MatchError(gomega.Not(gomega.ContainSubstring("secret"))))
	}
}
