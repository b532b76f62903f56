package main

import (
	"archive/tar"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
)

// archive writes the regular files below a directory as a tar stream, because vaultproof's images have no tar. The
// arguments after the directory limit it to files with those names.
func archive(out io.Writer, args []string) error {
	if len(args) == 0 {
		return fmt.Errorf("%w: archive requires a directory", errUsage)
	}
	dir, names, w := os.DirFS(args[0]), args[1:], tar.NewWriter(out)
	err := fs.WalkDir(dir, ".", func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case path == "lost+found" && entry.IsDir(): // only root can read it
			return fs.SkipDir
		case !entry.Type().IsRegular(), len(names) > 0 && !slices.Contains(names, entry.Name()):
			return nil
		}
		return addFile(w, dir, path)
	})
	if err != nil {
		return fmt.Errorf("archiving %s: %w", args[0], err)
	}
	return w.Close()
}

func addFile(w *tar.Writer, dir fs.FS, path string) error {
	file, err := dir.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return err
	}
	if err := w.WriteHeader(&tar.Header{Name: path, Size: info.Size(), Mode: 0o644}); err != nil {
		return err
	}
	_, err = io.CopyN(w, file, info.Size()) // an active run may append to the file meanwhile
	return err
}
