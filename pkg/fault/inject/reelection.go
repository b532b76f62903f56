package inject

// MaxReelections is the number of trials up to which a check repeats its fault while only the faulted pod becomes active
// again. In a healthy Vault, that pod can win as often as any other.
const MaxReelections = 4
