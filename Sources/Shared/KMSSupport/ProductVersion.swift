/// The version of the programs. `.ci/version` reads it for the packages, images and SBOMs.
package enum ProductVersion {
    package static var major: UInt8 { 0 }
    package static var minor: UInt8 { 6 }
    package static var patch: UInt8 { 0 }
    package static var text: String { "\(major).\(minor).\(patch)" }
}
