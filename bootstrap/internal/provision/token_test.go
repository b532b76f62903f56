package provision

import (
	"encoding/json"
	"math"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"
)

func TestParseLookup(t *testing.T) {
	good := func() map[string]any {
		return map[string]any{"ttl": json.Number("3600"), "period": json.Number("86400"), "orphan": true,
			"policies": []any{"provisioner"}, "creation_time": json.Number("1700000000")}
	}
	tests := map[string]struct {
		change func(map[string]any)
		alive  bool
		fails  bool
	}{
		"good":             {func(map[string]any) {}, true, false},
		"not an orphan":    {func(m map[string]any) { m["orphan"] = false }, false, false},
		"orphan unknown":   {func(m map[string]any) { delete(m, "orphan") }, false, false},
		"not periodic":     {func(m map[string]any) { delete(m, "period") }, false, false},
		"period of zero":   {func(m map[string]any) { m["period"] = json.Number("0") }, false, false},
		"another kind":     {func(m map[string]any) { m["policies"] = []any{"handover"} }, false, false},
		"other policies":   {func(m map[string]any) { m["policies"] = []any{"root"} }, false, false},
		"period no number": {func(m map[string]any) { m["period"] = true }, false, true},
		"made at no time":  {func(m map[string]any) { delete(m, "creation_time") }, false, true},
		"ttl no number":    {func(m map[string]any) { m["ttl"] = "soon" }, false, true},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			data := good()
			tt.change(data)
			got, err := parseLookup(provisioner, &api.Secret{Data: data})
			if got.alive != tt.alive || (err != nil) != tt.fails {
				t.Errorf("alive %t, error %v", got.alive, err)
			}
		})
	}
	if _, err := parseLookup(provisioner, nil); err == nil {
		t.Error("an empty response was accepted")
	}
}

func TestDue(t *testing.T) {
	tests := map[string]struct{ ttl, period, want time.Duration }{
		"fresh":           {24 * time.Hour, 24 * time.Hour, 8 * time.Hour},
		"a third used up": {16 * time.Hour, 24 * time.Hour, 0},
		"nearly dead":     {time.Minute, 24 * time.Hour, 0},
		"long period":     {720 * time.Hour, 720 * time.Hour, 8 * time.Hour},
		"short period":    {60 * time.Second, 60 * time.Second, 20 * time.Second},
	}
	for name, tt := range tests {
		if got := (token{ttl: tt.ttl, period: tt.period}).due(); got != tt.want {
			t.Errorf("%s: due in %s, want %s", name, got, tt.want)
		}
	}
}

func TestOld(t *testing.T) {
	now := time.Unix(1700000000, 0)
	made := token{made: now.Add(-time.Hour)}
	for maxAge, want := range map[time.Duration]time.Duration{
		0: math.MaxInt64, time.Minute: 0, time.Hour: 0, 3 * time.Hour: 2 * time.Hour,
	} {
		if got := made.old(maxAge, now); got != want {
			t.Errorf("with a maximum age of %s it is to be replaced in %s, want %s", maxAge, got, want)
		}
	}
}

func TestAuditName(t *testing.T) {
	for file, want := range map[string]string{"/vault/audit/audit.log": "file-audit", "stdout": "file-stdout"} {
		if got := auditName(file); got != want {
			t.Errorf("%s is mounted as %s, want %s", file, got, want)
		}
	}
}

func TestUnusedMount(t *testing.T) {
	for name, c := range map[string]struct {
		have []string
		want string
	}{
		"nothing there":          {nil, "file-audit"},
		"others":                 {[]string{"file/", "file-audit-log/"}, "file-audit"},
		"another file's":         {[]string{"file-audit/"}, "file-audit-2"},
		"two of them":            {[]string{"file-audit/", "file-audit-2/"}, "file-audit-3"},
		"one below, of an admin": {[]string{"file-audit/old/"}, "file-audit-2"},
	} {
		have := map[string]*api.Audit{}
		for _, mount := range c.have {
			have[mount] = &api.Audit{}
		}
		if got := unusedMount("file-audit", have); got != c.want {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
}
