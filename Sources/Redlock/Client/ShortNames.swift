// Short aliases for use inside this package. The public types are nested in the class `Redlock`, so that their names
// cannot collide with types of other packages. A user could not resolve such a collision with the module name, because
// the class has the same name and shadows the module.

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
