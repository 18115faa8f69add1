// Package lesson teaches failover on a cluster that really runs. A lesson is a
// list of steps; each tells its story, asks for a prediction, has something
// done to the cluster, and goes on when the cluster itself shows what was to be
// shown: nothing is staged, and a lesson whose cluster behaves otherwise fails.
// The same lesson runs in the console, led by a learner, and without a
// terminal, led by itself: there it is a test of the broker.
//
// Threads: a Session has one, runWatch, which ends with its context.
package lesson
