package maintenance

import "time"

// retrieved is the date of the tables below. Their sources:
//
//   - https://endoflife.date/hashicorp-vault and https://endoflife.date/openbao, as of 2026-08-22: the dates, the last
//     patches, and the policy that Vault Community and OpenBao fix only their newest minor version. OpenBao 2.6 is an
//     exception: it still got patches in November 2026, after 2.7 was released.
//   - https://github.com/hashicorp/web-unified-docs/pull/3441: in September 2026, the active release lines of Vault
//     were 2.x, 1.21, 1.20 and 1.19.
//   - CVE-2026-105816: fixed only in Vault 2.1.2, and in Enterprise 1.21.12, 1.20.17 and 1.19.23.
//   - CVE-2026-93333 and CVE-2026-93335: fixed in Vault 2.2.2, and in Enterprise 1.21.14 and 1.19.25, but in no 1.20 release.
//   - CVE-2026-126309 and CVE-2026-126310: fixed in OpenBao 2.6.5 and 2.7.2.
//   - Third-party summaries of Vault's release notes: 2.2.0 succeeded 2.1.2 on 2026-10-15, and 2.2.1 and 2.2.2
//     (2026-11-12) have security fixes.
//   - Vault's tag v2.2.3 (2026-12-21) has further security fixes, such as commit e41476d484, and so have the releases
//     2.6.6 and 2.7.4 of OpenBao.
var retrieved = time.Date(2027, time.January, 9, 0, 0, 0, 0, time.UTC)

// release is a minor version that has a successor.
type release struct {
	// last is the last patch of the free edition, and ended is when its maintenance ended.
	last, ended string
	// enterprise means that Vault Enterprise still gets patches of this minor version.
	enterprise bool
	// unfixedSince is the first release with security fixes that no Enterprise patch of this minor version has.
	unfixedSince string
	// continued means that its release line is maintained, in later minor versions.
	continued bool
}

// The tables are in ascending order.
var (
	vaultReleases = []release{
		{last: "1.9.10", ended: "October 2022"},
		{last: "1.10.11", ended: "March 2023"},
		{last: "1.11.12", ended: "June 2023"},
		{last: "1.12.11", ended: "September 2023"},
		{last: "1.13.13", ended: "March 2024"},
		{last: "1.14.10", ended: "June 2024"},
		{last: "1.15.6", ended: "October 2024"},
		{last: "1.16.3", ended: "June 2024"},
		{last: "1.17.6", ended: "October 2024"},
		{last: "1.18.5", ended: "March 2025"},
		{last: "1.19.5", ended: "June 2025", enterprise: true}, // LTS
		{last: "1.20.4", ended: "October 2025", enterprise: true, unfixedSince: "1.21.14"},
		{last: "1.21.4", ended: "April 2026", enterprise: true},
		{last: "2.0.4", ended: "September 2026", continued: true},
		{last: "2.1.2", ended: "October 2026", continued: true},
	}
	openBaoReleases = []release{
		{last: "2.0.3", ended: "November 2024"},
		{last: "2.1.1", ended: "March 2025"},
		{last: "2.2.2", ended: "June 2025"},
		{last: "2.3.2", ended: "August 2025"},
		{last: "2.4.4", ended: "February 2026"},
		{last: "2.5.5", ended: "July 2026"},
	}
)

// The newest patch with known security fixes of each maintained minor version, in ascending order. Later patches may
// exist, so the advice never calls one of these the newest.
var (
	vaultSecurityPatches   = []string{"1.19.25", "1.21.14", "2.2.3"}
	openBaoSecurityPatches = []string{"2.6.6", "2.7.4"}
)
