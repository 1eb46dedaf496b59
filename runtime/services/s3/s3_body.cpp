#include "runtime/services/s3/s3_body.hpp"

#include <algorithm>
#include <array>
#include <cstring>

#include "core/services/http/text.hpp"

namespace sd::http {

namespace {

constexpr std::size_t chunk_buffer = 64u << 10;
constexpr std::string_view payload_modes[] = {"UNSIGNED-PAYLOAD", "STREAMING-UNSIGNED-PAYLOAD-TRAILER",
                                              "STREAMING-AWS4-HMAC-SHA256-PAYLOAD",
                                              "STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER"};
using s3::Error;

}  // namespace

S3Body::S3Body(Exchange& exchange, const Headers& headers, const s3::Claim& claim, std::string_view secret,
               std::optional<s3::ChecksumWish> checksum)
    : exchange_(exchange), length_(exchange.request.length), checksum_(std::move(checksum)) {
  // Only version 4 puts the hash into the claim.
  const std::string_view hash =
      claim.payload_hash.empty() ? headers.get("x-amz-content-sha256") : std::string_view(claim.payload_hash);
  if (hash.size() == 64 && from_hex(hash).size() == 32) {
    wanted_sha256_ = to_lower(hash);
    sha256_.emplace(Algorithm::sha256);
  } else if (!hash.empty() && std::ranges::find(payload_modes, hash) == std::end(payload_modes)) {
    throw Error{hash.starts_with("STREAMING-") ? "NotImplemented" : "InvalidArgument",
                "x-amz-content-sha256 is neither a SHA-256 nor a supported payload mode"};
  }
  if (std::ranges::count_if(headers, [](const auto& one) { return s3::algorithm_of_header(one.first).has_value(); }) +
          headers.has("x-amz-trailer") >
      1)
    throw Error{"InvalidRequest", "Only one x-amz-checksum- header or trailer is allowed"};
  // Some clients name the coding without using it.
  chunked_ =
      hash.starts_with("STREAMING-") || (headers.has("x-amz-decoded-content-length") &&
                                         headers.get("content-encoding").find("aws-chunked") != std::string_view::npos);
  if (chunked_) {
    const auto decoded = headers.find("x-amz-decoded-content-length");
    length_ = parse_number(decoded.value_or(""));
    if (decoded && !length_) throw Error{"InvalidArgument", "x-amz-decoded-content-length is not a number"};
    if (hash.starts_with("STREAMING-AWS4-HMAC-SHA256-PAYLOAD")) signatures_.emplace(claim, secret);
    signed_trailers_ = hash == "STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER";
    if (signed_trailers_) chunks_.expect_trailer("x-amz-trailer-signature");
    buffer_.resize(chunk_buffer);
  }
  if (const auto md5 = headers.find("content-md5")) {
    const auto bytes = from_base64(*md5);
    if (!bytes || bytes->size() != 16) throw Error{"InvalidDigest", {}};
    wanted_md5_ = *bytes;
  }
  if (checksum_) own_.emplace(checksum_->algorithm);
}

// x-amz-content-sha256 covers the bytes as they are sent, chunk framing included.
std::size_t S3Body::read_wire(std::span<std::byte> to) {
  const std::size_t n = exchange_.read(to);
  if (sha256_) sha256_->update(to.first(n));
  return n;
}

std::size_t S3Body::read(std::span<std::byte> to) {
  const std::size_t n = chunked_ ? read_chunks(to) : read_wire(to);
  const auto bytes = to.first(n);
  md5_.update(bytes);
  if (own_) own_->update(bytes);
  received_ += n;
  if (length_ && received_ > *length_)
    throw Error{"InvalidRequest", "The body is longer than x-amz-decoded-content-length"};
  return n;
}

std::size_t S3Body::read_chunks(std::span<std::byte> to) {
  while (!ended_) {
    if (pending_.empty()) {
      const std::size_t n = read_wire(buffer_);
      if (n == 0) {
        if (!chunks_.complete()) throw Error{"IncompleteBody", {}};
        ended_ = true;
        break;
      }
      pending_ = {reinterpret_cast<const char*>(buffer_.data()), n};
    }
    // The reader takes no more at once than fits into `to`.
    const std::string_view offered = pending_.substr(0, to.size());
    std::string_view in = offered;
    const ChunkReader::Step step = chunks_.next(in);
    pending_.remove_prefix(offered.size() - in.size());
    switch (step) {
      case ChunkReader::Step::more: break;
      case ChunkReader::Step::error: throw Error{"InvalidRequest", "The chunked encoding of the body is malformed"};
      case ChunkReader::Step::head: {
        // The signature of a chunk stands in front of it, and is compared behind it.
        end_chunk();
        const std::string_view extension = chunks_.extension();
        constexpr std::string_view name = "chunk-signature=";
        chunk_signature_ = extension.starts_with(name) ? extension.substr(name.size()) : std::string_view();
        if (signatures_ && chunk_signature_.empty()) throw Error{"SignatureDoesNotMatch", {}};
        if (chunks_.size() == 0) end_chunk();
        break;
      }
      case ChunkReader::Step::data: {
        const std::string_view bytes = chunks_.bytes();
        if (signatures_) signatures_->update(bytes);
        std::memcpy(to.data(), bytes.data(), bytes.size());
        return bytes.size();
      }
      case ChunkReader::Step::done: ended_ = true; break;
    }
  }
  return 0;
}

void S3Body::end_chunk() {
  if (signatures_ && !chunk_signature_.empty() && !signatures_->accept(chunk_signature_))
    throw Error{"SignatureDoesNotMatch", "The signature of a chunk does not match"};
  chunk_signature_.clear();
}

S3Body::Summary S3Body::finish() {
  if (length_ && received_ != *length_) throw Error{"IncompleteBody", {}};
  if (signed_trailers_ &&
      !signatures_->accept_trailers(chunks_.trailers(), chunks_.trailers().get("x-amz-trailer-signature")))
    throw Error{"SignatureDoesNotMatch", "The signature of the trailers does not match"};
  Summary summary;
  const std::string md5 = md5_.finish();
  if (!wanted_md5_.empty() && wanted_md5_ != md5) throw Error{"BadDigest", {}};
  if (sha256_ && to_hex(sha256_->finish()) != wanted_sha256_) throw Error{"XAmzContentSHA256Mismatch", {}};
  if (checksum_) {
    summary.checksum = to_base64(own_->finish());
    std::string wanted = checksum_->value;
    if (checksum_->in_trailer) wanted = chunks_.trailers().get(s3::header_of(checksum_->algorithm));
    if (checksum_->in_trailer && wanted.empty()) throw Error{"InvalidRequest", "The announced trailer is missing"};
    if (!wanted.empty() && wanted != summary.checksum) throw Error{"BadDigest", {}};
  }
  summary.md5 = to_hex(md5);
  return summary;
}

std::string S3Body::read_document(std::size_t most) {
  if (length_.value_or(0) > most) throw Error{"MaxMessageLengthExceeded", {}};
  std::string text;
  std::array<char, 4096> piece;
  while (const std::size_t n = read(std::as_writable_bytes(std::span(piece)))) {
    if (text.size() + n > most) throw Error{"MaxMessageLengthExceeded", {}};
    text.append(piece.data(), n);
  }
  finish();
  return text;
}

}  // namespace sd::http
