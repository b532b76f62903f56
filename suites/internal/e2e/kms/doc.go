// Package kms tests the life cycle of the stack with a Cloud KMS seal. It deletes a stack that has another seal:
//
//	make e2e NAME=kms
package kms
