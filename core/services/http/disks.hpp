// The disks of the cluster that hold the object store. The dot says that they belong to the system.
#pragma once

namespace sd::http {

inline constexpr const char* catalog_disk = ".http.catalog";
// Bodies. Those of buckets with a redundancy of their own lie on disks that are called like this one, a dot, and more.
inline constexpr const char* data_disk = ".http.data";

}  // namespace sd::http
