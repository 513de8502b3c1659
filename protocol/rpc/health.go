package rpc

// UnhealthyKey is in the trailer of an attach that a core node has refused because of
// AttachRequest.most_problems. Its value is the node's id: an edge may know one node under
// several addresses, and must not count it twice.
const UnhealthyKey = "barrage-unhealthy"
