// Package cloudlogin obtains a short-lived cloud credential with the identity of a running Vault pod.
//
// It has no default address: it contacts only a token server that a variable names. No error contains a credential.
package cloudlogin

import (
	"context"
	"fmt"
	"io"
	"time"
)

// Pod is the Vault container whose identity is used.
type Pod struct {
	// Variables has the values of GoogleVariables or AWSVariables.
	Variables map[string]string
	ReadFile  func(path string) (string, error)
	Exec      Exec
}

// Exec runs a command in the container until it exits.
type Exec func(ctx context.Context, stdin io.Reader, stdout io.Writer, args ...string) error

// Credential is a Google access token, or an AWS session token with its keys.
type Credential struct {
	AccessKeyID     string    `xml:"AccessKeyId"`
	SecretAccessKey string    `xml:"SecretAccessKey"`
	Token           string    `xml:"SessionToken"`
	Expiration      time.Time `xml:"Expiration"`
}

// Format implements fmt.Formatter without showing the credential.
func (Credential) Format(f fmt.State, _ rune) { _, _ = io.WriteString(f, "[redacted]") }

// Login requests the pod's current credential.
type Login func(context.Context) (Credential, error)

// UnnamedError means that no variable names the token server.
type UnnamedError struct {
	// Variable is the missing variable, and Usual is its value in most clusters.
	Variable, Usual string
}

func (e *UnnamedError) Error() string { return e.Variable + " is not set" }
