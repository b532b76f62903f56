// Package copyfile lets an init container put a file on a volume of the pod. The sidecar's image has no cp.
package copyfile

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
)

// To creates or replaces the file at path with the content of source.
func To(path, source string, mode fs.FileMode) error {
	from, err := os.Open(source)
	if err != nil {
		return fmt.Errorf("creating %s: %w", path, err)
	}
	defer from.Close()
	to, err := os.OpenFile(path, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, mode)
	if err != nil {
		return fmt.Errorf("copying %s: %w", source, err)
	}
	_, err = io.Copy(to, from)
	return errors.Join(err, to.Close())
}
