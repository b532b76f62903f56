package fakevault

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"path"
	"slices"
	"strings"
)

// ttlSeconds is the reported TTL of tokens and leases. They never actually expire.
const ttlSeconds = 1800

// Forget discards every token and lease, like a cluster that acknowledged them too early.
func (s *Server) Forget() {
	s.mu.Lock()
	defer s.mu.Unlock()
	clear(s.tokens)
	clear(s.leases)
}

// Revive restores all revoked tokens and leases.
func (s *Server) Revive() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, all := range []map[string]bool{s.tokens, s.leases} {
		for id := range all {
			all[id] = true
		}
	}
}

// CountLive counts the live tokens and leases.
func (s *Server) CountLive() (tokens, leases int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	count := func(all map[string]bool) (n int) {
		for _, alive := range all {
			if alive {
				n++
			}
		}
		return n
	}
	return count(s.tokens), count(s.leases)
}

// token creates children of Token and serves their lookup-self, renew-self and revoke-self requests.
func (s *Server) token(w http.ResponseWriter, r *http.Request) {
	id, action := r.Header.Get("X-Vault-Token"), path.Base(r.URL.Path)
	if action == "create" {
		if id != Token {
			fail(w, http.StatusForbidden, "permission denied")
			return
		}
		id = fmt.Sprintf("hvs.child%d", len(s.tokens)+1)
		s.tokens[id] = true
	}
	switch {
	case !s.tokens[id]:
		fail(w, http.StatusForbidden, "2 errors occurred:\n\t* permission denied\n\t* invalid token\n\n")
	case action == "revoke-self":
		s.tokens[id] = false
		w.WriteHeader(http.StatusNoContent)
	case action == "lookup-self":
		respond(w, http.StatusOK, map[string]any{"data": map[string]any{"id": id, "ttl": ttlSeconds}})
	default:
		respond(w, http.StatusOK, map[string]any{"auth": map[string]any{"client_token": id, "lease_duration": ttlSeconds}})
	}
}

// login issues a child of Token to a client that presents JWT for Role. For another role it quotes the JWT in the
// error, as a real error might.
func (s *Server) login(w http.ResponseWriter, r *http.Request) {
	var in struct {
		Role string `json:"role"`
		JWT  string `json:"jwt"`
	}
	if err := json.NewDecoder(r.Body).Decode(&in); err != nil {
		fail(w, http.StatusBadRequest, "error parsing JSON")
		return
	}
	_, hasToken := r.Header["X-Vault-Token"]
	switch {
	case hasToken:
		fail(w, http.StatusBadRequest, "who logs in bears a token already")
	case in.Role != Role:
		fail(w, http.StatusBadRequest, fmt.Sprintf("invalid role name %q for %s", in.Role, in.JWT))
	case in.JWT != JWT:
		fail(w, http.StatusForbidden, "permission denied")
	default:
		id := fmt.Sprintf("hvs.child%d", len(s.tokens)+1)
		s.tokens[id] = true
		respond(w, http.StatusOK, map[string]any{"auth": map[string]any{"client_token": id, "lease_duration": ttlSeconds}})
	}
}

func (s *Server) lease(w http.ResponseWriter, r *http.Request) {
	var in struct {
		ID   string `json:"lease_id"`
		Sync bool   `json:"sync"`
	}
	if err := json.NewDecoder(r.Body).Decode(&in); err != nil {
		fail(w, http.StatusBadRequest, "error parsing JSON")
		return
	}
	switch path.Base(r.URL.Path) {
	case "lookup":
		if !s.leases[in.ID] {
			fail(w, http.StatusBadRequest, "invalid lease")
			return
		}
		respond(w, http.StatusOK, map[string]any{"data": map[string]any{"id": in.ID, "ttl": ttlSeconds}})
	case "revoke":
		if _, known := s.leases[in.ID]; known && in.Sync {
			s.leases[in.ID] = false
		}
		w.WriteHeader(http.StatusNoContent)
	default:
		id := fmt.Sprintf("%s/%d", strings.TrimPrefix(r.URL.Path, "/v1/"), len(s.leases)+1)
		s.leases[id] = true
		respond(w, http.StatusOK, map[string]any{"lease_id": id, "lease_duration": ttlSeconds, "data": map[string]any{"key": "otp"}})
	}
}

// transit "encrypts" with base64.
func transit(w http.ResponseWriter, r *http.Request) {
	var in struct {
		Plaintext  []byte `json:"plaintext"`
		Ciphertext string `json:"ciphertext"`
	}
	if err := json.NewDecoder(r.Body).Decode(&in); err != nil {
		fail(w, http.StatusBadRequest, "error parsing JSON")
		return
	}
	data := map[string]any{"ciphertext": "vault:v1:" + base64.StdEncoding.EncodeToString(in.Plaintext)}
	if in.Ciphertext != "" {
		plain, found := strings.CutPrefix(in.Ciphertext, "vault:v1:")
		if !found {
			fail(w, http.StatusBadRequest, "invalid ciphertext: no prefix")
			return
		}
		data = map[string]any{"plaintext": plain}
	}
	respond(w, http.StatusOK, map[string]any{"data": data})
}

// list returns the direct children of a folder of keys.
func (s *Server) list(w http.ResponseWriter, r *http.Request) {
	_, folder, _ := strings.Cut(r.URL.Path, "/metadata/")
	var names []string
	for key := range s.keys {
		if name, inside := strings.CutPrefix(key, folder+"/"); inside && !strings.Contains(name, "/") {
			names = append(names, name)
		}
	}
	if len(names) == 0 {
		fail(w, http.StatusNotFound)
		return
	}
	slices.Sort(names)
	respond(w, http.StatusOK, map[string]any{"data": map[string]any{"keys": names}})
}
