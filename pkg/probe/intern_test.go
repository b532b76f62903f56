package probe

import (
	"encoding/json"
	"testing"
	"unsafe"

	"github.com/vaultproof/vaultproof/pkg/probe/internal/wire"
)

func TestOperationStringsAreInterned(t *testing.T) {
	known := names{}
	read := func() Operation {
		var r wire.Record
		if err := json.Unmarshal([]byte(`{"route":"vault-1","kind":"read","key":"k0001","outcome":"fail","pod":"vault-0","error":"timeout","value":"a-1"}`), &r); err != nil {
			t.Fatal(err)
		}
		o := operationOf(r, 0)
		known.share(&o)
		return o
	}
	a, b := read(), read()
	if a != b || a.Key != "k0001" || a.Kind != "read" || a.Outcome != "fail" || a.Pod != "vault-0" || a.Route != "vault-1" || a.Error != "timeout" {
		t.Fatalf("the operations are %+v and %+v", a, b)
	}
	for _, texts := range [][2]string{
		{a.Key, b.Key}, {string(a.Kind), string(b.Kind)}, {string(a.Outcome), string(b.Outcome)}, {a.Pod, b.Pod}, {a.Route, b.Route}, {a.Error, b.Error},
	} {
		if unsafe.StringData(texts[0]) != unsafe.StringData(texts[1]) {
			t.Errorf("two operations have a copy of %q each", texts[0])
		}
	}
}
