package group

// EncodeCluster returns the data of the cluster znode.
var EncodeCluster = encodeCluster
