package main

import pawl "github.com/pawlhq/pawl/sdk"

// compare.mk omits this file in trees before release 0.6.0, which lack NewDurable.
func init() { newDurable = pawl.NewDurable[payload, payload] }
