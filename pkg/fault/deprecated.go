package fault

// Patient is the former name of SlowWitness.
//
// Deprecated: use [SlowWitness].
type Patient = SlowWitness
