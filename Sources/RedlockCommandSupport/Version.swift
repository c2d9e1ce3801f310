/// The version of this package. Between releases it is the next version with `-dev`.
package let version = "0.3.0-dev"
/// The date of the last change of ``version``, for manual pages.
package let versionDate = "2027-01-08"
