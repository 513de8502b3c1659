package transport

// SettledUse is for the tests outside of the package.
var SettledUse = settledUse
