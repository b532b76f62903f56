package load

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/vaultproof/vaultproof/pkg/record/history"
)

const (
	// TransitKey is the name of the key. Vault creates it at the first encryption.
	TransitKey = "load"
	// sealedTexts is how many ciphertexts are kept for later decryption.
	sealedTexts = 256
	// plainBytes is the length of a plaintext.
	plainBytes = 32
)

// transit alternates between encrypting and decrypting an earlier ciphertext.
type transit struct {
	*stream
	key     string
	encrypt bool // whether the previous operation was an encryption

	mu     sync.Mutex
	sealed []sealedText // written by operations
}

// sealedText is a ciphertext and the digest of its plaintext.
type sealedText struct{ text, digest string }

func newTransit(s *stream) *transit { return &transit{stream: s, key: s.key(TransitKey)} }

func (x *transit) next() task {
	x.encrypt = !x.encrypt
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.encrypt || len(x.sealed) == 0 {
		return x.encryption()
	}
	return x.decryption(x.sealed[x.rng.IntN(len(x.sealed))])
}

func (x *transit) encryption() task {
	plain := make([]byte, plainBytes)
	_, _ = rand.Read(plain) // never fails
	op := history.Op{Kind: history.Encrypt, Key: x.key, Value: digest(plain)}
	// Overwrite a random position in the list, so that both old and new ciphertexts are decrypted.
	place := x.rng.IntN(sealedTexts)
	return task{op: op, do: func(ctx context.Context, t turn) history.Outcome {
		op := t.begin(op)
		got := x.client.encrypt(ctx, plain)
		got.into(&op)
		t.end(op, false)
		if got.outcome == history.OK {
			x.keep(sealedText{got.value, op.Value}, place)
		}
		return op.Outcome
	}}
}

func (x *transit) decryption(sealed sealedText) task {
	op := history.Op{Kind: history.Decrypt, Key: x.key, Want: sealed.digest}
	return task{op: op, do: func(ctx context.Context, t turn) history.Outcome {
		x.open(ctx, t, op, sealed, false)
		return history.OK // it has no effect, and so is never in doubt
	}}
}

// open decrypts a text and records it as op; aux marks a decryption outside the schedule.
func (x *transit) open(ctx context.Context, t turn, op history.Op, sealed sealedText, aux bool) reply {
	op = t.begin(op)
	got := x.client.decrypt(ctx, sealed.text)
	got.into(&op)
	op.Value = got.value
	t.end(op, aux)
	return got
}

// keep stores a ciphertext. In a full list it replaces the one at place.
func (x *transit) keep(sealed sealedText, place int) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if len(x.sealed) < sealedTexts {
		x.sealed = append(x.sealed, sealed)
		return
	}
	x.sealed[place] = sealed
}

// final decrypts all stored ciphertexts once more. A Vault that lost the key in the last fault may have returned only
// errors since then, which prove nothing.
func (x *transit) final(ctx context.Context, _ *history.Final) error {
	x.mu.Lock()
	kept := slices.Clone(x.sealed)
	x.mu.Unlock()
	for _, sealed := range kept {
		op := history.Op{Kind: history.Decrypt, Key: x.key, Want: sealed.digest}
		err := x.load.retryUntilOK(ctx, "the data encrypted with key "+x.key, func(ctx context.Context) reply {
			slot := <-x.slots
			got := x.open(ctx, turn{x.stream, time.Now(), slot}, op, sealed, true)
			x.slots <- slot
			if got.denied { // a denial is also a conclusive response
				got.outcome = history.OK
			}
			return got
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// digest returns a short hash that identifies a plaintext.
func digest(plain []byte) string {
	sum := sha256.Sum256(plain)
	return hex.EncodeToString(sum[:8])
}

// encrypt returns the ciphertext as the reply's value.
func (c *client) encrypt(ctx context.Context, plain []byte) reply {
	body := []byte(`{"plaintext":"` + base64.StdEncoding.EncodeToString(plain) + `"}`)
	return c.do(ctx, request{method: http.MethodPost, path: c.mount + "/encrypt/" + TransitKey, body: body}).evaluate(
		func(body []byte, r *reply) string {
			var got struct {
				Data struct {
					Ciphertext string `json:"ciphertext"`
				} `json:"data"`
			}
			if json.Unmarshal(body, &got) != nil || !strings.HasPrefix(got.Data.Ciphertext, "vault:v") {
				return "the encrypt response contains no ciphertext"
			}
			r.value = got.Data.Ciphertext
			return ""
		})
}

// decrypt returns the digest of the plaintext as the reply's value.
func (c *client) decrypt(ctx context.Context, text string) reply {
	body := []byte(`{"ciphertext":"` + text + `"}`)
	a := c.do(ctx, request{method: http.MethodPost, path: c.mount + "/decrypt/" + TransitKey, body: body})
	r := a.evaluate(func(body []byte, r *reply) string {
		var got struct {
			Data struct {
				Plaintext []byte `json:"plaintext"` // base64
			} `json:"data"`
		}
		if json.Unmarshal(body, &got) != nil || got.Data.Plaintext == nil {
			return "the decrypt response contains no plaintext"
		}
		r.value = digest(got.Data.Plaintext)
		return ""
	})
	// Vault returns 400 for a ciphertext of another key, or of a key version that it does not have.
	r.denied = a.status == http.StatusBadRequest
	return readOnly(r)
}
