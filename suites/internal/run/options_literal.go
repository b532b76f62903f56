package run

import (
	"log/slog"
	"regexp"

	"github.com/vaultproof/vaultproof/pkg/conformance"
)

var quotedOrCommented = regexp.MustCompile(`^["']|(^|\s)#`)

// warnAboutShellSyntax covers the settings of the nightly run's values.env that Kubernetes does not validate. It omits
// the value, which can be a credential.
func warnAboutShellSyntax(o conformance.Options, log *slog.Logger) {
	for name, value := range map[string]string{"cluster-name": o.ClusterName, "pushgateway": o.Pushgateway, "webhook": o.Webhook} {
		if quotedOrCommented.MatchString(value) {
			log.Warn("the value of --" + name + " includes quotes or a comment: if it comes from values.env, remove them there")
		}
	}
}
