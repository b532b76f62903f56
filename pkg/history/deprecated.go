package history

// Undead is the former name of SurvivedRevocation.
//
// Deprecated: use [SurvivedRevocation].
func Undead(ops []Op) []Finding {
	return SurvivedRevocation(ops)
}
