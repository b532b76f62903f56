// Package podtls serves HTTPS with the certificate of the pod, which is read again when its file changes, and verifies
// that certificate for clients.
package podtls

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"sync"
	"time"
)

// shutdownTimeout is how long in-flight requests may take during shutdown.
const shutdownTimeout = 2 * time.Second

// Server is one port of the sidecar.
type Server struct {
	Address           string
	CertFile, KeyFile string
	What, Flag        string // the server's purpose and its address flag, for errors
	Log               *slog.Logger
	// Shared lets a later server take the port's connections from this one, and the reverse.
	Shared bool
}

// Serve serves until ctx is done, finishes in-flight requests, and returns nil. A stopping Vault that loses a response
// would retry until it is killed.
func (s Server) Serve(ctx context.Context, h http.Handler) error {
	pair := &keyPair{certFile: s.CertFile, keyFile: s.KeyFile, log: s.Log}
	if _, err := pair.get(nil); err != nil {
		return err
	}
	l, err := s.listen(ctx)
	if err != nil {
		return fmt.Errorf("listening for %s (change %s if the port is in use): %w", s.What, s.Flag, err)
	}
	srv := &http.Server{
		Handler:           h,
		TLSConfig:         &tls.Config{GetCertificate: pair.get, MinVersion: tls.VersionTLS12},
		ReadHeaderTimeout: 5 * time.Second,
		ReadTimeout:       10 * time.Second,
		WriteTimeout:      10 * time.Second,
		IdleTimeout:       time.Minute,
		// Port scans and kubelet probe timeouts are not worth a warning.
		ErrorLog: slog.NewLogLogger(s.Log.Handler(), slog.LevelDebug),
	}
	ended := make(chan struct{})
	stop := context.AfterFunc(ctx, func() {
		defer close(ended)
		bounded, cancel := context.WithTimeout(context.WithoutCancel(ctx), shutdownTimeout)
		defer cancel()
		if srv.Shutdown(bounded) != nil {
			_ = srv.Close()
		}
	})
	defer stop()
	if err := srv.ServeTLS(l, "", ""); !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("serving %s: %w", s.What, err)
	}
	<-ended
	return nil
}

func (s Server) listen(ctx context.Context) (net.Listener, error) {
	if !s.Shared {
		return net.Listen("tcp", s.Address)
	}
	config := net.ListenConfig{Control: sharePort}
	config.SetMultipathTCP(false) // its sockets do not support the filter
	listener, err := config.Listen(ctx, "tcp", s.Address)
	if err != nil {
		return nil, err
	}
	socket, err := listener.(*net.TCPListener).SyscallConn()
	if err == nil {
		preferLaterListener(socket)
	}
	return listener, nil
}

// keyPair is a certificate in files that may be replaced at any time.
type keyPair struct {
	certFile, keyFile string
	log               *slog.Logger

	mu   sync.Mutex
	at   time.Time // of the file that cert was read from
	cert *tls.Certificate
}

// get returns the current certificate. If a replacement is unreadable, the old one stays in use.
func (k *keyPair) get(*tls.ClientHelloInfo) (*tls.Certificate, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	fi, err := os.Stat(k.certFile)
	if err == nil && k.cert != nil && fi.ModTime().Equal(k.at) {
		return k.cert, nil
	}
	var cert tls.Certificate
	if err == nil {
		cert, err = tls.LoadX509KeyPair(k.certFile, k.keyFile)
	}
	switch {
	case err == nil:
		k.cert, k.at = &cert, fi.ModTime()
	case k.cert == nil:
		return nil, fmt.Errorf("reading the pod's certificate %s and key %s (set --tls-cert and --tls-key): %w", k.certFile, k.keyFile, err)
	default:
		k.log.Warn("cannot read the pod's new certificate; continuing to serve the previous one", "file", k.certFile, "error", err.Error())
	}
	return k.cert, nil
}
