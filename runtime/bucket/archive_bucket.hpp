// An archive below a prefix of an S3 bucket.
//
// Writers hold a lease (bucket_lock.hpp), which fences commits and deletions. Uploads of contents need no fence: a late
// one either adds an unused file or replaces a file by the same contents without a base. Contents go straight to their
// final keys, so a repeated save finds what an interrupted one has uploaded. Readers take no lock and write nothing.
#pragma once
#include <memory>

#include "runtime/backup/archive_storage.hpp"
#include "runtime/bucket/bucket_lock.hpp"

namespace sd::backup {

struct BucketAccess {
  S3Url url{};
  S3Credentials credentials{};
  CancelCheck cancel{};
  BucketLock::Notice notice{};
  std::shared_ptr<HttpTransport> transport{};           // null: libcurl
  std::function<S3Credentials()> reread_credentials{};  // when a session token has expired
  bool exits_soon = false;                              // see curl_transport
  bool without_lock = false;  // of a removal: the user vouches that no other writer starts meanwhile
};

// The bucket must exist. For saving, an empty prefix becomes an archive.
std::unique_ptr<ArchiveStorage> open_archive_bucket(const BucketAccess& access, ArchivePurpose purpose);

}  // namespace sd::backup
