// Package images supplies every container image that a local cluster needs. It pulls them if the registries respond,
// and otherwise builds them, under the same names and tags, from pinned conda-forge packages, Go modules and Debian
// packages.
// Not intended for use outside vaultproof.
//
// A build is a graph of components. A component's key is the SHA-256 of everything that determines its content: the
// recipe, toolchain, flags, sources and the keys of its dependencies. A second run without changes therefore builds
// nothing, and an interrupted run resumes where it stopped. Layers are uncompressed tar files in the cache, shared by
// all images that contain them. Images are assembled only on request.
//
// Third-party programs are compiled from the Go modules in internal/_modules. These require the same versions of their
// shared dependencies, so that Go compiles each only once; a test enforces this. Their "instead" directories hold files
// that replace upstream code, to omit the parts that no check uses. To change a version, write a module out with
//
//	go run ./fixtures/cmd/images -module cluster DIR
//
// then change go.mod in DIR with the go command, and copy go.mod and go.sum back as go.mod.txt and go.sum.txt, without
// the replace directives that point to local copies.
package images
