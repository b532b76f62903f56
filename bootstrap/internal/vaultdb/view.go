package vaultdb

import (
	"encoding/binary"
	"errors"
	"hash/fnv"
	"io"
	"os"
)

// Vault locks its database, so bbolt cannot open it, even for reading. This file therefore reads the B+ tree itself.
// That is safe without a lock: a transaction writes only to pages that the last committed one does not use.

// The layout of bbolt's format 2, in bytes.
const (
	pageHeaderSize, elementSize, bucketHeaderSize = 16, 16, 16
	// The offsets in a meta page.
	versionAt, pageSizeAt, rootAt, transactionAt, checksumAt = 20, 24, 32, 64, 72

	branchPage, leafPage = 1, 2
	// maxDepth and maxValueSize bound the work on a page that was overwritten.
	maxDepth, maxValueSize = 32, 16 << 20
)

var (
	errFormat  = errors.New("the file is damaged, or is not a bbolt database of format 2")
	errChanged = errors.New("the database changed during each attempt")
	order      = binary.NativeEndian
)

// meta describes a committed transaction.
type meta struct {
	pageSize, root int64
	transaction    uint64
}

// view returns what read makes of the values in Vault's bucket. It fails if a transaction was committed meanwhile.
func view[T any](file io.ReaderAt, read func(get func(key string) []byte) T) (result T, err error) {
	t := &tree{file: file}
	t.meta = t.newestMeta()
	at, _ := t.find(t.root*t.pageSize, bucket)
	if at == 0 {
		t.fail(errFormat)
	}
	root := int64(order.Uint64(t.read(at, 8))) * t.pageSize
	if root == 0 { // a small bucket follows its header
		root = at + bucketHeaderSize
	}
	result = read(func(key string) []byte {
		at, size := t.find(root, key)
		if at == 0 {
			return nil
		}
		return t.read(at, size)
	})
	if t.err == nil && t.newestMeta() != t.meta {
		t.fail(errChanged)
	}
	return result, t.err
}

// tree reads one transaction. After an error, its reads return zeros.
type tree struct {
	meta
	file io.ReaderAt
	err  error
}

func (t *tree) fail(err error) {
	if t.err == nil {
		t.err = err
	}
}

func (t *tree) read(at int64, size uint32) []byte {
	if size > maxValueSize {
		t.fail(errFormat)
		return nil
	}
	content := make([]byte, size)
	if t.err == nil {
		_, t.err = t.file.ReadAt(content, at)
	}
	return content
}

// newestMeta chooses between the first two pages, which the transactions write in turn.
func (t *tree) newestMeta() meta {
	first := t.readMeta(0)
	pageSize := first.pageSize
	if pageSize == 0 {
		pageSize = int64(os.Getpagesize())
	}
	second := t.readMeta(pageSize)
	if second.transaction > first.transaction {
		return second
	}
	if first == (meta{}) {
		t.fail(errFormat)
	}
	return first
}

// readMeta returns the zero value for an invalid page.
func (t *tree) readMeta(at int64) meta {
	page := t.read(at, checksumAt+8)
	sum := fnv.New64a()
	sum.Write(page[pageHeaderSize:checksumAt])
	if sum.Sum64() != order.Uint64(page[checksumAt:]) || order.Uint32(page[versionAt:]) != 2 {
		return meta{}
	}
	return meta{
		pageSize: int64(order.Uint32(page[pageSizeAt:])), root: int64(order.Uint64(page[rootAt:])),
		transaction: order.Uint64(page[transactionAt:]),
	}
}

// find returns the position of a key's value below a page, or 0 if the key does not exist.
func (t *tree) find(page int64, key string) (at int64, size uint32) {
	for range maxDepth {
		header := t.read(page, pageHeaderSize)
		kind, count := order.Uint16(header[8:]), int(order.Uint16(header[10:]))
		if kind != branchPage && kind != leafPage {
			break
		}
		// Search for the last element whose key is not greater.
		var last element
		for low, high := 0, count; low < high; {
			middle := (low + high) / 2
			e := t.element(page+pageHeaderSize+int64(middle)*elementSize, kind)
			if e.key <= key {
				last, low = e, middle+1
			} else {
				high = middle
			}
		}
		switch {
		case kind == leafPage && last.key == key:
			return last.at, last.size
		case kind == leafPage, last.at == 0:
			return 0, 0
		}
		page = last.at
	}
	t.fail(errFormat)
	return 0, 0
}

// element points to a child page, or in a leaf, to a value.
type element struct {
	key  string
	at   int64
	size uint32
}

func (t *tree) element(at int64, kind uint16) element {
	fields := t.read(at, elementSize)
	if kind == branchPage {
		key := t.read(at+int64(order.Uint32(fields)), order.Uint32(fields[4:]))
		return element{key: string(key), at: int64(order.Uint64(fields[8:])) * t.pageSize}
	}
	keyAt := at + int64(order.Uint32(fields[4:]))
	key := t.read(keyAt, order.Uint32(fields[8:]))
	return element{key: string(key), at: keyAt + int64(len(key)), size: order.Uint32(fields[12:])}
}
