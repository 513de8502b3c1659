// Package dev is the command "barrage dev". It runs every process of Barrage in a
// single one with embedded defaults, for trying Barrage and for development. With --regions
// it simulates several regions, with delays between them. It is not for production,
// because every user may choose any name. If other machines can connect, visitors
// need the access token that it prints.
package dev
