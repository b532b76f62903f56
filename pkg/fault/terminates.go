package fault

import (
	"slices"

	corev1 "k8s.io/api/core/v1"
)

// Terminator is implemented by a Fault that declares which pods it terminates. Where Vault's data would not survive a
// restart, packages trial and faulttest refuse a fault without this declaration. A fault that only wraps others
// implements Unwrap() Fault or Unwrap() []Fault instead.
type Terminator interface {
	// Terminates reports whether the fault can terminate a Vault pod or its Vault container.
	Terminates(pod corev1.Pod) bool
}

// Terminates reports whether p is one of Pods.
func (f *AllPodsDelete) Terminates(p corev1.Pod) bool { return slices.Contains(f.Pods, p.Name) }

// Terminates reports whether p is Pod and Container is Vault's container.
func (f *ContainerKill) Terminates(p corev1.Pod) bool {
	return p.Name == f.Pod && (f.Env == nil || f.Container == f.Env.Container)
}

// These faults terminate one pod, or the pods of one node.

func (f *CrashLoop) Terminates(p corev1.Pod) bool        { return p.Name == f.Pod }
func (f *KeyServiceOutage) Terminates(p corev1.Pod) bool { return p.Name == f.Pod }
func (f *PodDelete) Terminates(p corev1.Pod) bool        { return p.Name == f.Pod }
func (f *ProcessEnd) Terminates(p corev1.Pod) bool       { return p.Name == f.Pod }
func (f *ProcessKill) Terminates(p corev1.Pod) bool      { return p.Name == f.Pod }
func (f *NodeDrain) Terminates(p corev1.Pod) bool        { return p.Spec.NodeName == f.Node }
func (f *PowerOff) Terminates(p corev1.Pod) bool         { return p.Spec.NodeName == f.Node }

// Terminates reports whether p is Pod, because Vault can crash when a write to its storage fails.
func (f *DiskFull) Terminates(p corev1.Pod) bool { return p.Name == f.Pod }

// These faults leave every Vault process running.

func (*APIPartition) Terminates(corev1.Pod) bool    { return false }
func (*ClientPartition) Terminates(corev1.Pod) bool { return false }
func (*ClockSkew) Terminates(corev1.Pod) bool       { return false }
func (*CustodyLoss) Terminates(corev1.Pod) bool     { return false }
func (*CustodyOutage) Terminates(corev1.Pod) bool   { return false }
func (*DNSOutage) Terminates(corev1.Pod) bool       { return false }
func (*HeldSeal) Terminates(corev1.Pod) bool        { return false }
func (*LabelTamper) Terminates(corev1.Pod) bool     { return false }
func (*PatchDenied) Terminates(corev1.Pod) bool     { return false }
func (*ProcessStop) Terminates(corev1.Pod) bool     { return false }
func (*QuorumLoss) Terminates(corev1.Pod) bool      { return false }
func (*SlowDisk) Terminates(corev1.Pod) bool        { return false }
func (*SlowNetwork) Terminates(corev1.Pod) bool     { return false }
func (*TenantPartition) Terminates(corev1.Pod) bool { return false }
func (*ZoneLoss) Terminates(corev1.Pod) bool        { return false }
func (*ZonePartition) Terminates(corev1.Pod) bool   { return false }
