// A stand-in for the macros and variadic functions that Apple's Darwin module declares in Swift. Only the types matter.
// swift-format-ignore-file: AllPublicDeclarationsHaveDocumentation
@_exported import Darwin

public var errno: Int32 {
    get { 0 }
    set {}
}
public func open(_: UnsafePointer<CChar>, _: Int32, _: mode_t = 0) -> Int32 { 0 }
public func fcntl(_: Int32, _: Int32, _: Int32 = 0) -> Int32 { 0 }
public func ioctl(_: Int32, _: UInt, _: UnsafeMutableRawPointer) -> Int32 { 0 }
public let S_IFMT: mode_t = 0
public let S_IFDIR: mode_t = 0
public let S_IFREG: mode_t = 0
public let S_IFIFO: mode_t = 0
public let S_IFCHR: mode_t = 0
public let S_IFSOCK: mode_t = 0
public let S_IROTH: mode_t = 0
public let CLOCK_REALTIME = _CLOCK_REALTIME
public let CLOCK_MONOTONIC = _CLOCK_MONOTONIC
public let CLOCK_MONOTONIC_RAW = _CLOCK_MONOTONIC_RAW
public var SIG_DFL: sig_t? { nil }
public var SIG_IGN: sig_t { fatalError() }
public var environ: UnsafeMutablePointer<UnsafeMutablePointer<CChar>?> { fatalError() }
