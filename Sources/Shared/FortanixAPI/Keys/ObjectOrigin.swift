/// `origin`: where the key material came from.
package enum ObjectOrigin: String, WireEnum {
    case fortanixHSM = "FortanixHSM"
    case external = "External"
    case transient = "Transient"
}
