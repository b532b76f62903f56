package control

import "time"

// SetRole records whether Vault is active, and reports whether it has just stepped down.
func (d Dir) SetRole(active bool) (steppedDown bool, err error) {
	err = d.Update(func(s *State) {
		steppedDown = !active && !s.Process.ActiveSince.IsZero()
		if active {
			s.Loading, s.Process.ActiveSince, s.Process.SteppedDown = true, time.Now(), time.Time{}
		} else if steppedDown {
			s.Process.ActiveSince, s.Process.SteppedDown = time.Time{}, time.Now()
		}
	})
	return steppedDown, err
}

// ActiveSince returns when Vault announced that it becomes active, or the zero time if it has stepped down since.
func (d Dir) ActiveSince() time.Time { return d.State().Process.ActiveSince }

// Loading reports whether Vault has announced that it becomes active, and Loaded has not been called since.
func (d Dir) Loading() bool { return d.State().Loading }

// Loaded records that Vault has responded since its announcement.
func (d Dir) Loaded() {
	_ = d.Update(func(s *State) { s.Loading = false }) // after a failure, the next response repeats this
}

// AwaitsStart reports whether the supervisor is waiting for Start.
func (d Dir) AwaitsStart() bool { return d.State().Process.AwaitsStart }

// Start lets a Vault with auto-unseal start.
func (d Dir) Start() error {
	return d.Update(func(s *State) { s.Process.AwaitsStart, s.Unsealed = false, false })
}

// Unsealed records that Vault has unsealed itself.
func (d Dir) Unsealed() error { return d.Update(func(s *State) { s.Unsealed = true }) }

// WasUnsealed reports whether Unsealed was called since Start.
func (d Dir) WasUnsealed() bool { return d.State().Unsealed }
