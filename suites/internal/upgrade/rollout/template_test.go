package rollout

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	appsv1 "k8s.io/api/apps/v1"

	"github.com/vaultproof/vaultproof/pkg/report"
)

func TestARevertedStatefulSetStopsTheUpgrade(t *testing.T) {
	for want, reverted := range map[string]*appsv1.StatefulSet{
		"its image is " + oldImage:             statefulSet(oldImage, onDelete),
		"its update strategy is RollingUpdate": statefulSet(newImage, rolling),
	} {
		for deleted := range 4 { // before each of the three deletions, and at the end
			synctest.Test(t, func(t *testing.T) {
				s, r, _ := three(0)
				good, _ := cluster(statefulSet(newImage, onDelete))
				bad, _ := cluster(reverted)
				r.verify = func(ctx context.Context) error {
					if len(s.did) < deleted {
						return (&set{t: good, next: newImage}).verify(ctx)
					}
					return (&set{t: bad, next: newImage}).verify(ctx)
				}
				began := time.Now()
				err := r.roll(t.Context())
				if !errors.Is(err, errReverted) || !strings.Contains(err.Error(), want) || len(s.did) != deleted || time.Since(began) >= r.podTimeout {
					t.Errorf("got %v after deleting %v in %s, want %q after %d deletions", err, s.did, time.Since(began), want, deleted)
				}
			})
		}
	}
}

func TestNoPodIsDeletedWhileTheStatefulSetIsUnreadable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, r, _ := three(0)
		readable := time.Now().Add(10 * time.Second)
		r.verify = func(context.Context) error {
			if time.Now().After(readable) {
				return nil
			}
			if len(s.did) > 0 {
				t.Errorf("deleted %v without reading the template", s.did)
			}
			return errors.New("connection refused")
		}
		if err := r.roll(t.Context()); err != nil || len(s.did) != 3 {
			t.Errorf("got %v after deleting %v, want the upgrade to continue", err, s.did)
		}
	})
}

func TestJudgeTemplate(t *testing.T) {
	for image, want := range map[string]report.Answer{newImage: report.Go, "mirror.example.org/vault:2.0.1": report.Go, oldImage: report.No, "hashicorp/vault:stable": report.No} {
		vault, _ := cluster(statefulSet(image, rolling))
		r := &Result{To: "2.0.1", Answer: report.Go}
		if r.judgeTemplate(t.Context(), vault, newImage); r.Answer != want {
			t.Errorf("with %s in the template, got %s (%v), want %s", image, r.Answer, r.Reasons, want)
		}
	}
}
