package behavior

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"golang.org/x/crypto/ssh"
)

// sshPublicKey is an Ed25519 key without a known private key.
const sshPublicKey = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAMAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA"

type sshRole struct {
	KeyType            string            `json:"key_type"`
	Networks           string            `json:"cidr_list"`
	ForUsers           bool              `json:"allow_user_certificates"`
	ForHosts           bool              `json:"allow_host_certificates"`
	DefaultUser        string            `json:"default_user"`
	Users              string            `json:"allowed_users"`
	Domains            string            `json:"allowed_domains"`
	Bare               bool              `json:"allow_bare_domains"`
	Extensions         map[string]string `json:"default_extensions"`
	ExtensionsTemplate bool              `json:"default_extensions_template"`
}

// sshPrincipal is the subject of a certificate. Its name can contain templates.
type sshPrincipal struct {
	name            string
	host, isDefault bool
}

// principals returns the default user, and from each list the first plain entry and every template.
func (r sshRole) principals() (all []sshPrincipal) {
	add := func(list, prefix string, host bool) {
		hasPlain := !host && r.DefaultUser != "" && !templateParameter.MatchString(r.DefaultUser)
		for entry := range strings.SplitSeq(list, ",") {
			p := sshPrincipal{name: prefix + withoutGlobs(strings.TrimSpace(entry)), host: host}
			if templateParameter.MatchString(entry) {
				all = append(all, p)
			} else if !hasPlain && (entry != "" || len(all) == 0) {
				all, hasPlain = slices.Insert(all, 0, p), true
			}
		}
	}
	if r.ForHosts && r.Bare {
		add(r.Domains, "", true)
	} else if r.ForHosts {
		add(r.Domains, ownName+".", true)
	}
	if r.ForUsers && r.DefaultUser != "" {
		all = slices.Insert(all, 0, sshPrincipal{name: r.DefaultUser, isDefault: true})
	}
	if r.ForUsers {
		add(r.Users, "", false)
	}
	return all
}

func (a *accessRecorder) ssh(mount string) {
	a.eachRole("ssh roles", mount+"roles/", func(name string, stored response) {
		role := dataOf[sshRole](stored)
		var uses []roleUse
		if role.KeyType == "otp" {
			address, _, _ := strings.Cut(role.Networks, "/")
			otp := put(mount+"creds/"+name, body{"ip": address})
			uses = append(uses, roleUse{area: SSH, path: otp.path, send: func(s *session, c caller) { s.observeFields(otp.from(c)) }})
		}
		for _, principal := range role.principals() {
			sign := role.use(put(mount+"sign/"+name, body{"public_key": sshPublicKey}), principal)
			issue := role.use(put(mount+"issue/"+name, body{"key_type": "ed25519"}), principal)
			issue.preferred = sign.path
			uses = append(uses, sign, issue)
		}
		a.useRole(uses)
	})
}

func (r sshRole) use(base request, principal sshPrincipal) roleUse {
	template := principal.name
	if r.ExtensionsTemplate {
		template += " " + strings.Join(slices.Sorted(maps.Values(r.Extensions)), " ")
	}
	if !principal.isDefault && (principal.host || templateParameter.MatchString(principal.name)) {
		base = base.about("valid_principals " + principal.name)
	}
	if principal.host {
		base.body["cert_type"] = "host"
	}
	return roleUse{area: SSH, path: base.path, template: template, send: func(s *session, c caller) {
		sign := base.from(c)
		sign.body = maps.Clone(base.body)
		if !principal.isDefault {
			sign.body["valid_principals"] = c.expand(principal.name)
		}
		got, o := s.observeFields(sign)
		signed := dataOf[struct {
			Key string `json:"signed_key"`
		}](got).Key
		key, _, _, _, _ := ssh.ParseAuthorizedKey([]byte(signed))
		certificate, ok := key.(*ssh.Certificate)
		if ok {
			o.requireSame(fmt.Sprint(distinct(certificate.ValidPrincipals), certificate.Extensions, certificate.CriticalOptions))
			o.details = map[string]string{"signature algorithm": certificate.Signature.Format}
		}
	}}
}
