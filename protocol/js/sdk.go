// Package sdk is the JavaScript SDK for pages without npm: one file, which edges
// serve. Its sources are in src; "npm run bundle" makes it.
package sdk

import _ "embed"

//go:generate go run ./gen

// Bundle is an ES module that exports the main entry, danmaku, follow, reactions and share.
//
//go:embed barrage.js
var Bundle []byte
