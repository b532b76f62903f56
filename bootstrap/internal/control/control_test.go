package control_test

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	. "github.com/onsi/gomega"

	"github.com/vaultproof/vaultproof/bootstrap/internal/control"
	"github.com/vaultproof/vaultproof/bootstrap/supervisortest"
)

func TestConcurrentUpdatesAreAllKept(t *testing.T) {
	g, dir := NewWithT(t), control.Dir(t.TempDir())
	var updates sync.WaitGroup
	for range 8 {
		updates.Go(func() { g.Expect(dir.Update(func(s *control.State) { s.Process.PID++ })).To(Succeed()) })
	}
	updates.Wait()
	g.Expect(dir.State().Process.PID).To(Equal(8))
}

func TestAStopIsNoticedAndExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, dir := NewWithT(t), control.Dir(t.TempDir())
		g.Expect(dir.Stopping(t.Context())).To(BeFalse())

		time.AfterFunc(time.Second, func() { supervisortest.BeginStop(t, dir) })
		g.Expect(dir.Stopping(t.Context())).To(BeTrue())
		g.Expect(dir.InProgress()).To(BeTrue())
		g.Expect(dir.SetHandover(control.HandoverStuck, nil)).To(Succeed())
		g.Expect(dir.InProgress()).To(BeFalse())

		time.Sleep(5 * time.Minute)
		g.Expect(dir.StopBegun()).To(BeFalse(), "a hook that did not finish")
	})
}

func TestARecoveryIsEitherAcceptedOrWithdrawn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, dir := NewWithT(t), control.Dir(t.TempDir())
		g.Expect(dir.RequestRecovery()).To(Succeed())
		g.Expect(dir.WithdrawRecovery()).To(BeFalse(), "not accepted")
		g.Expect(dir.AcceptRecovery()).To(BeFalse())

		g.Expect(dir.RequestRecovery()).To(Succeed())
		time.Sleep(time.Minute)
		g.Expect(dir.AcceptRecovery()).To(BeFalse(), "an expired request")
		g.Expect(dir.RenewRecovery()).To(Succeed())
		g.Expect(dir.AcceptRecovery()).To(BeTrue())
		g.Expect(dir.RenewRecovery()).NotTo(Succeed())
		g.Expect(dir.WithdrawRecovery()).To(BeTrue(), "accepted")
	})
}

func TestOnlyASlowSupervisorIsADefect(t *testing.T) {
	g, dir := NewWithT(t), supervisortest.ControlDir(t)
	g.Expect(dir.Reload()).To(MatchError(ContainSubstring("contacting the supervisor")))
	g.Expect(dir.Examine(t.Context(), 1, time.Minute)).Error().To(MatchError(ContainSubstring("contacting the supervisor")))

	listener, err := dir.Serve(func(r control.Request) control.Response {
		if r.Blocks == 1 {
			return control.Response{Error: "an upload is in progress"}
		}
		<-t.Context().Done()
		return control.Response{}
	})
	g.Expect(err).NotTo(HaveOccurred())
	defer listener.Close()
	g.Expect(dir.Examine(t.Context(), 1, time.Minute)).Error().To(MatchError("an upload is in progress"))
	g.Expect(dir.Examine(t.Context(), 4, time.Millisecond)).To(Equal(control.BadDisk))
	g.Expect(dir.Quit()).To(Succeed(), "a signal does not wait for the response")
}
