package server

import "github.com/pawlhq/pawl/cluster"

// Renew empties the data folder of a stopped node, so that it begins anew with the data of the others.
var Renew = cluster.Renew

// WouldRenew answers as Renew would, and changes nothing.
var WouldRenew = cluster.WouldRenew
