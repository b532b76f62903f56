package target

import (
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"
)

func TestProbesAndBackup(t *testing.T) {
	path := writeFile(t, `
probes:
  - {name: shop, login: {role: shop, serviceAccount: shop/web}, read: secret/data/shop}
  - {name: nested, login: {mount: auth/k8s/prod/, role: shop, serviceAccount: shop/web}}
  - {name: web, http: {url: "https://shop.example.org/healthz", caFile: ca.pem}}
clientBudget: 2m
backup: {external: nightly disk snapshots, maxAge: 7d}
`)
	file, err := LoadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	v := &Target{explicit: file}
	probes := v.Probes()
	if got := probes[0].Login.Mount; got != "kubernetes" {
		t.Errorf("probes[0].Login.Mount = %q, want kubernetes", got)
	}
	if got := probes[1].Login.Mount; got != "k8s/prod" {
		t.Errorf("probes[1].Login.Mount = %q, want k8s/prod", got)
	}
	if got := probes[2].HTTP.Status; got != 200 {
		t.Errorf("probes[2].HTTP.Status = %v, want %v", got, 200)
	}
	if got := probes[2].HTTP.CAFile; got != filepath.Join(filepath.Dir(path), "ca.pem") {
		t.Errorf("probes[2].HTTP.CAFile = %v, want %v", got, filepath.Join(filepath.Dir(path), "ca.pem"))
	}
	if got := v.ClientBudget(); got != 2*time.Minute {
		t.Errorf("ClientBudget() = %v, want %v", got, 2*time.Minute)
	}
	if got := v.Backup().MaxAge.Or(0); got != 7*24*time.Hour {
		t.Errorf("Backup().MaxAge.Or(0) = %v, want %v", got, 7*24*time.Hour)
	}
	if got := (&Target{}).ClientBudget(); got != defaultClientBudget {
		t.Errorf("the default ClientBudget() = %v, want %v", got, defaultClientBudget)
	}
	text, err := file.YAML()
	if err != nil {
		t.Fatal(err)
	}
	if again, err := LoadFile(writeFile(t, string(text))); err != nil || !reflect.DeepEqual(again.Probes, file.Probes) || again.Backup != file.Backup {
		t.Errorf("the written file differs (%v):\n%s", err, text)
	}
}

func TestInvalidProbesAndBackup(t *testing.T) {
	const login = "login: {role: r, serviceAccount: a/b}"
	for want, text := range map[string]string{
		"probes[0] requires a name":               "probes: [{" + login + "}]",
		"line 3: probes[1] has the same name":     "probes:\n- {name: a, " + login + "}\n- {name: a, " + login + "}",
		"requires login or http":                  "probes: [{name: a}]",
		"has both login and http":                 "probes: [{name: a, http: {url: 'http://a'}, " + login + "}]",
		"read requires login":                     "probes: [{name: a, read: secret/a}]",
		"use the path after /v1/":                 "probes: [{name: a, read: /v1/secret/a, " + login + "}]",
		"login requires role":                     "probes: [{name: a, login: {serviceAccount: a/b}}]",
		"serviceAccount must be NAMESPACE/NAME":   "probes: [{name: a, login: {role: r, serviceAccount: b}}]",
		"mount is not the path of an auth mount":  "probes: [{name: a, login: {role: r, serviceAccount: a/b, mount: ../sys}}]",
		"url must be an http or https URL":        "probes: [{name: a, http: {url: shop.example.org}}]",
		"url contains credentials":                "probes: [{name: a, http: {url: 'https://user:hunter2@a'}}]",
		"invalid probes[0].http.status 20":        "probes: [{name: a, http: {url: 'http://a', status: 20}}]",
		"keep at most 100":                        "probes: [" + strings.Repeat("{name: a},", 101) + "]",
		`invalid clientBudget "90": use a positi`: "clientBudget: 90",
		"clientBudget 90m is too long":            "clientBudget: 90m",
		`invalid backup.maxAge "-1h"`:             "backup: {maxAge: -1h}",
		"describe the backup":                     "backup: {external: false}",
	} {
		if _, err := LoadFile(writeFile(t, text)); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}
