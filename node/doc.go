// Package node assembles one broker node from its components, and switches between the leader and
// follower roles without a restart.
//
// A [Node] creates, starts and stops the components. Each component is a package that receives only
// what it uses; see components.go. The role loop is the only goroutine that changes roles. It executes
// the decisions of package election: seal an epoch, lead, follow, or write to ZooKeeper.
//
// File names start with their owner: role_ for the role loop, and leader_ for work done while
// leading. See DESIGN.md for the packages, goroutines and locks.
package node
