// Errors as S3 names them: a code that programs know, its HTTP status, and a sentence.
// https://docs.aws.amazon.com/AmazonS3/latest/API/ErrorResponses.html
#pragma once
#include <expected>
#include <string>
#include <string_view>

namespace sd::s3 {

struct Error {
  std::string_view code;  // of the table; a literal
  std::string message;    // empty: the table's
};

int status_of(std::string_view code);  // 500 for what is not in the table
std::string_view message_of(std::string_view code);

inline std::unexpected<Error> failure(std::string_view code, std::string message = {}) {
  return std::unexpected(Error{code, std::move(message)});
}

}  // namespace sd::s3
