package transport

// These are for the tests outside of the package.
var SettledUse, InUse = settledUse, inUse
