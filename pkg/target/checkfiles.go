package target

import (
	"errors"
	"fmt"
)

// CheckFiles reads the target file, the files that it refers to and the token, without contacting a cluster.
func (o Options) CheckFiles() (err error) {
	file := o.Settings
	if o.File != "" {
		file, err = LoadFile(o.File)
		if err != nil {
			return err
		}
	}
	switch {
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
	type reference struct {
		field, name string
		read        func(field, name string) ([]byte, error)
	}
	referenced := []reference{
		{"tokenFile", file.TokenFile, file.readSecret},
		{"sharesFile", file.SharesFile, file.readSecret},
		{"tls.caFile", file.TLS.CAFile, file.read},
	}
	if file.Custody != nil {
		referenced = append(referenced, reference{"custody.caFile", file.Custody.CAFile, file.read})
	}
	for i, probe := range file.Probes {
		if probe.HTTP != nil {
			referenced = append(referenced, reference{fmt.Sprintf("probes[%d].http.caFile", i), probe.HTTP.CAFile, file.read})
		}
	}
	for _, ref := range referenced {
		if ref.name != "" {
			content, err := ref.read(ref.field, ref.name)
			clear(content)
			if err != nil {
				return err
			}
		}
	}
	return nil
}
