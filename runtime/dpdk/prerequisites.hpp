// Explains a failed start of DPDK. Its drivers are plug-ins, each in a Debian package of its own, and its errors do not
// distinguish a missing driver or permission from a missing device.
#pragma once
#include <string>
#include <vector>

namespace sd::runtime::dpdk {

// The packages and permissions that this process lacks for the EAL `arguments`, as advice for the user; empty if none
// is known to be missing.
std::string missing_prerequisites(const std::vector<std::string>& arguments);

}  // namespace sd::runtime::dpdk
