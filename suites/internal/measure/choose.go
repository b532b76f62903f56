package measure

import (
	"errors"
	"fmt"
	"log/slog"
	"reflect"

	"github.com/vaultproof/vaultproof/pkg/fault"
	"github.com/vaultproof/vaultproof/pkg/faulttest"
)

// chooseFault calls a function, and returns an error for a result that would panic later.
func chooseFault(s faulttest.State, choose faulttest.Choose) (fault.Fault, error) {
	if choose == nil {
		return nil, errors.New("the fault is nil: pass one such as KillActive")
	}
	chosen, err := choose(s)
	if err != nil {
		return nil, err
	}
	fields := reflect.Indirect(reflect.ValueOf(chosen))
	if !fields.IsValid() {
		return nil, errors.New("the function returned neither a fault nor an error")
	}
	builtIn := fields.Kind() == reflect.Struct && fields.Type().PkgPath() == reflect.TypeFor[fault.Env]().PkgPath()
	if builtIn && s.Faults != nil && fields.FieldByName("Env").IsValid() && fields.FieldByName("Env").IsZero() {
		return nil, fmt.Errorf("the %T has no Env: set it to the field Faults of the State", chosen)
	}
	load := pacedOf(s).Load
	if load != nil && needsRecover(chosen, load.traits) {
		slog.Warn("if this test is killed, its next fault lasts until you run `vaultproof recover`", "fault", chosen.Kind())
	}
	return chosen, nil
}
