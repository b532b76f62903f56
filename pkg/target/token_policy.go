package target

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
)

// A temporary policy ends in a comment with a digest of its name and text. That lets any later release prove that
// vaultproof wrote the policy and that it is unchanged, without knowing the text.
const (
	signatureStart = "\n# Temporary policy of vaultproof. "
	signatureTTL   = "Token TTL: %d s."
)

// unsignedPolicies are the digests of the policies that releases up to 2a22b93b wrote without that comment.
var unsignedPolicies = []string{
	"8080c830e58365741b7675ced3dc0c12", // vaultproof-probe
	"5a075feb8c8ec5daddba15bd06ea776d", // vaultproof-metrics
	"cd0dd2b58fed66c77acf433ec86e312e", // vaultproof-reader of 994a0ac
	"58f4bef98aeb9853bd2bed31e4096b8e", // vaultproof-reader of 56bb42a to 1455cd5
	"3201ec85933095b76bc3ba6c38836452", // vaultproof-reader of 2a22b93b
}

// signPolicy appends the comment. ttl is that of the token role, in seconds.
func signPolicy(name, rules string, ttl int64) string {
	text := rules + signatureStart + fmt.Sprintf(signatureTTL, ttl)
	return text + " Digest: " + textDigest(name+"\n"+text) + "\n"
}

// verifyPolicy reports whether vaultproof wrote the text, and returns the TTL that it records, or 0.
func verifyPolicy(name, text string) (ttl int64, ok bool) {
	i := strings.LastIndex(text, signatureStart)
	if i < 0 {
		return 0, slices.Contains(unsignedPolicies, textDigest(text))
	}
	_, err := fmt.Sscanf(text[i+len(signatureStart):], signatureTTL, &ttl)
	return ttl, err == nil && text == signPolicy(name, text[:i], ttl)
}

func textDigest(text string) string { return fmt.Sprintf("%.16x", sha256.Sum256([]byte(text))) }
