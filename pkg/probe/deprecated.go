package probe

// Blur is the former name of DetectionDelay.
//
// Deprecated: use [DetectionDelay].
const Blur = DetectionDelay

// Way is the former name of DirectRoute.
//
// Deprecated: use [DirectRoute].
type Way = DirectRoute
