// The body of a request as S3 sends it: plain, or in chunks that may be signed and end with trailers; with its length,
// its digests and its checksums compared with what was announced.
#pragma once
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/services/http/chunks.hpp"
#include "core/services/http/digest.hpp"
#include "core/services/s3/checksum.hpp"
#include "core/services/s3/signature.hpp"
#include "runtime/services/http/exchange.hpp"

namespace sd::http {

class S3Body {
 public:
  // Throws s3::Error for headers that contradict themselves. `secret` is the signer's.
  S3Body(Exchange& exchange, const Headers& headers, const s3::Claim& claim, std::string_view secret,
         std::optional<s3::ChecksumWish> checksum);

  // Bytes of the object that will come, if that is known.
  std::optional<std::uint64_t> length() const { return length_; }
  bool is_framed() const { return length_ || chunked_ || exchange_.request.chunked; }
  std::size_t read(std::span<std::byte> to);  // for ObjectStore::receive; throws s3::Error

  struct Summary {
    std::string md5;       // hex: the ETag
    std::string checksum;  // base64; empty if none was asked for
  };
  // After the end. Throws s3::Error if anything is not as it was announced.
  Summary finish();
  // Reads all of it and finishes. Throws MaxMessageLengthExceeded if it is longer than `most`.
  std::string read_document(std::size_t most);

 private:
  std::size_t read_wire(std::span<std::byte> to);
  std::size_t read_chunks(std::span<std::byte> to);
  void end_chunk();

  Exchange& exchange_;
  std::optional<std::uint64_t> length_;
  std::uint64_t received_ = 0;
  std::string wanted_md5_, wanted_sha256_;  // raw, hex; empty: none
  std::optional<s3::ChecksumWish> checksum_;
  Digest md5_{Algorithm::md5};
  std::optional<Digest> sha256_, own_;  // of x-amz-content-sha256, and of checksum_

  // Of a body in chunks.
  bool chunked_ = false, ended_ = false, signed_trailers_ = false;
  ChunkReader chunks_;
  std::optional<s3::ChunkSignatures> signatures_;
  std::string chunk_signature_;
  std::vector<std::byte> buffer_;
  std::string_view pending_;
};

}  // namespace sd::http
