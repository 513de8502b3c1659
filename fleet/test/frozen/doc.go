// Package frozen tests that the working tree reads the data directories and backups that
// releases wrote. It needs neither their binaries nor the Git history.
//
// Each release has a folder in testdata, which never changes once it is committed:
//
//	data.zip     the data directory of a core node that was killed
//	all.backup   a backup that was taken just before
//	report.json  queries, and the release's responses to them
//	filter.pub   the public key of the word list in the data
//	serve.zip    from 0.4.0 on: a core and an edge machine of "barrage serve", with keys made for this test
//
// To add a release, extend populate and queries with its new features, and run:
//
//	go test ./fleet/test/frozen -freeze 1.2.3 -binary /path/to/its/barrage
package frozen
