package expiry

import (
	"context"
	"encoding/asn1"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/vaultproof/vaultproof/pkg/report"
	"github.com/vaultproof/vaultproof/suites/internal/inspect/assess"
)

// crlHead is how much of a CRL is read. The dates precede the revoked certificates, which can take many megabytes.
const crlHead = 16 << 10

// crl evaluates the CRL of a mount's default issuer.
func (r Reader) crl(ctx context.Context, mount string) (assess.Result, error) {
	config, _ := r.read(ctx, mount+"config/crl") // without it, the warning only comes later
	if config["disable"] == true {
		return assess.Result{}, nil
	}
	response, err := r.Client.Logical().ReadRawWithContext(ctx, mount+"crl")
	if response != nil {
		defer response.Body.Close()
	}
	if err != nil {
		return assess.Result{}, fmt.Errorf("reading the CRL: %w", err)
	}
	head, err := io.ReadAll(io.LimitReader(response.Body, crlHead))
	if err != nil || len(head) == 0 { // an issuer without a key has no CRL
		return assess.Result{}, err
	}
	issued, next, err := crlDates(head)
	if err != nil {
		return assess.Result{Warnings: []string{fmt.Sprintf("cannot parse the CRL of PKI mount %s: %v", mount, err)}}, nil
	}
	return evaluateCRL(mount, issued, next, config["auto_rebuild"] == false, r.Now), nil
}

// evaluateCRL never fails, because Vault cannot show whether any client checks the CRL.
func evaluateCRL(mount string, issued, next time.Time, manual bool, now time.Time) (result assess.Result) {
	row := report.Expiry{Kind: "CRL", Name: mount + "crl", At: next}
	if manual {
		row.Detail = "auto_rebuild is off"
	}
	result.Row(row)
	// By default, Vault rebuilds a CRL with a sixth of its lifetime left.
	if left := next.Sub(now); left < min(assess.Day, next.Sub(issued)/10) || manual && left < 2*assess.Day {
		verb := "expires"
		if left < 0 {
			verb = "expired"
		}
		result.Warn("the CRL of PKI mount %s %s on %s, and a client that checks an expired CRL rejects every certificate: set auto_rebuild=true in %sconfig/crl", mount, verb, assess.When(next, now), mount)
	}
	return result
}

// crlDates returns thisUpdate and nextUpdate from the start of a CRL in DER (RFC 5280, section 5.1).
func crlDates(der []byte) (issued, next time.Time, err error) {
	for range 2 { // enter CertificateList and TBSCertList, whose ends may be cut off
		const sequence, longForm = 0x30, 0x80
		if len(der) < 2 || der[0] != sequence {
			return issued, next, errors.New("it is not DER")
		}
		header := 2
		if der[1] > longForm {
			header += int(der[1] - longForm)
		}
		der = der[min(header, len(der)):]
	}
	for {
		var field asn1.RawValue
		if der, err = asn1.Unmarshal(der, &field); err != nil {
			return issued, next, err
		}
		if field.Tag == asn1.TagUTCTime || field.Tag == asn1.TagGeneralizedTime {
			if _, err = asn1.Unmarshal(field.FullBytes, &issued); err == nil {
				_, err = asn1.Unmarshal(der, &next)
			}
			return issued, next, err
		}
	}
}
