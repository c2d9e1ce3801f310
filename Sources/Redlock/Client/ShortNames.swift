// The public types are nested in `Redlock`, so that their names cannot collide with those of other packages. A user could not resolve
// a collision with the module's name, because the class hides it. Within this package, the short names are unambiguous.

package typealias FencedLease = Redlock.FencedLease
package typealias JobPolicy = Redlock.JobPolicy
package typealias JobRun = Redlock.JobRun
package typealias Lease = Redlock.Lease
package typealias LeaseTicket = Redlock.LeaseTicket
package typealias LockKind = Redlock.LockKind
package typealias NodeVote = Redlock.NodeVote
package typealias Resource = Redlock.Resource
package typealias ResourceConvertible = Redlock.ResourceConvertible
package typealias Schedule = Redlock.Schedule
package typealias ScheduledRun = Redlock.ScheduledRun
