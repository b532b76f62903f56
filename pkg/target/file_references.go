package target

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/vaultproof/vaultproof/pkg/base/bounded"
	"github.com/vaultproof/vaultproof/pkg/vault/secretfile"
)

// CheckFiles reads the target file, the files that it refers to and the token, without contacting a cluster.
func (o Options) CheckFiles() error {
	file, err := o.file()
	switch {
	case err != nil:
	case o.TokenFromEnv && o.TokenFile != "":
		return errors.New("--token-from-env and --token-file cannot be used together")
	case o.TokenFromEnv:
		file.TokenFile = ""
		_, _, err = envToken()
	case o.TokenFile != "":
		file.TokenFile = ""
		_, err = checkTokenFile(o.TokenFile)
	}
	if err != nil {
		return err
	}
	if err := new(Target).readCredentials(file); err != nil {
		return err
	}
	file.TokenFile, file.SharesFile = "", ""
	for _, ref := range file.references() {
		if _, err := file.read(ref.field, *ref.path); err != nil {
			return err
		}
	}
	return nil
}

// file returns the target file, or else the settings, with the keys file of the options.
func (o Options) file() (file File, err error) {
	file = o.Settings
	if o.File != "" {
		file, err = LoadFile(o.File)
	}
	if err == nil && o.KeysFile != "" {
		file.SharesFile, err = checkKeysFile(o.KeysFile)
	}
	return file, err
}

// reference is a field of a target file that names another file.
type reference struct {
	field string
	path  *string
}

// references returns those that are set.
func (f *File) references() []reference {
	all := []reference{
		{"tokenFile", &f.TokenFile},
		{"sharesFile", &f.SharesFile},
		{"tls.caFile", &f.TLS.CAFile},
	}
	if f.Custody != nil {
		all = append(all, reference{"custody.caFile", &f.Custody.CAFile})
	}
	for i, probe := range f.Probes {
		if probe.HTTP != nil {
			all = append(all, reference{fmt.Sprintf("probes[%d].http.caFile", i), &probe.HTTP.CAFile})
		}
	}
	return slices.DeleteFunc(all, func(ref reference) bool { return *ref.path == "" })
}

// path resolves a path in the target file.
func (f File) path(name string) string { return bounded.Resolve(f.dir, name) }

// read reads the CA file that a field names.
func (f File) read(field, name string) ([]byte, error) {
	content, err := secretfile.Read(f.path(name)) // the value may be a pasted PEM bundle with a private key
	if err != nil && !strings.Contains(name, "-----BEGIN") && bounded.Redact(name) == name {
		return nil, fmt.Errorf("cannot read %s %s of the target file (%w): check the path, which is relative to the target file",
			field, f.path(name), err)
	}
	if err != nil {
		return nil, fmt.Errorf("%s of the target file must be the path of a file, not its content", field)
	}
	return content, nil
}
