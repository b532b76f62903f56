// Package evidence records a run's results for the tested images in a signed file, for gates that do not
// trust a log. Not intended for use outside vaultproof.
//
// The file is a DSSE envelope with an in-toto statement of the type test-result. Its subjects are the
// digests of the images that were tested.
package evidence
