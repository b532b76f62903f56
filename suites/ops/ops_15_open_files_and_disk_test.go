package ops

import (
	"errors"
	"strings"
	"testing"
)

func TestCheckUsage(t *testing.T) {
	of := func(files, disk string) string {
		return "Max open files            " + files + "            " + files + "            files\n== /vault/data\n" + disk + "\n"
	}
	const half = "/dev/sda1  104857600  52428800  52428800  50% /vault/data"
	for name, c := range map[string]struct{ text, want string }{
		"plenty":                 {of("1048576", half), ""},
		"no limit":               {of("unlimited", half), ""},
		"a small volume":         {of("1048576", "/dev/sdb 1046528 204800 841728 20% /vault/audit"), ""},
		"no folder to look at":   {strings.Replace(of("65536", ""), "== /vault/data", "", 1), ""},
		"a folder without a df":  {of("65536", ""), "no disk usage for /vault/data"},
		"one of two without":     {of("65536", "== /vault/audit\n"+half), "no disk usage for /vault/data"},
		"files of a login shell": {of("1024", half), "open file limit of 1024"},
		"a full disk":            {of("65536", "/dev/sda1 1046528 1015132 31396 97% /vault/data"), "has 30 MiB free of 1022 MiB at /vault/data"},
		"a full one of many GiB": {of("65536", "/dev/sda1 20971520 20000000 971520 95% /vault/data"), "948 MiB free of 20480 MiB"},
		"another container":      {half, "no process named vault found"},
		"not a number":           {of("65536", "overlay - - - -% /"), "cannot parse the df output"},
	} {
		seen, err := parseUsage(c.text)
		if err == nil {
			err = errors.Join(match(t, seen, haveFileAndDiskHeadroom("vault-0")), seen.checkAllDisksReported("vault-0"))
		}
		if c.want == "" && err != nil || c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s: %v, want %q", name, err, c.want)
		}
	}
}
