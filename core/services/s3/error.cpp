#include "core/services/s3/error.hpp"

#include <algorithm>
#include <array>

namespace sd::s3 {

namespace {

struct Entry {
  std::string_view code;
  int status;
  std::string_view message;
};

constexpr std::array table = {
    Entry{"AccessControlListNotSupported", 400, "The bucket does not allow ACLs"},
    Entry{"AccessDenied", 403, "Access denied"},
    Entry{"AuthorizationHeaderMalformed", 400, "The authorization header is malformed"},
    Entry{"AuthorizationQueryParametersError", 403, "The query's signature parameters are malformed"},
    Entry{"BadDigest", 400, "The checksum does not match the data received"},
    Entry{"BucketAlreadyExists", 409, "A bucket with this name already exists; bucket names are shared by all users"},
    Entry{"BucketAlreadyOwnedByYou", 409, "You already own a bucket with this name"},
    Entry{"BucketNotEmpty", 409, "The bucket is not empty"},
    Entry{"EntityTooLarge", 400, "The upload is larger than allowed"},
    Entry{"EntityTooSmall", 400, "The upload is smaller than allowed"},
    Entry{"ExpiredToken", 400, "The token has expired"},
    Entry{"IllegalLocationConstraintException", 400, "The location constraint is not supported by this server"},
    Entry{"IncompleteBody", 400, "The body is shorter than its declared length"},
    Entry{"InternalError", 500, "Internal error; retry the request"},
    Entry{"InvalidAccessKeyId", 403, "The access key does not exist"},
    Entry{"InvalidArgument", 400, "An argument is invalid"},
    Entry{"InvalidBucketAclWithObjectOwnership", 400,
          "The bucket's ACL grants access to others: make it private first"},
    Entry{"InvalidBucketName", 400, "The bucket name is not valid"},
    Entry{"InvalidBucketState", 409, "The request is not valid in the bucket's current state"},
    Entry{"InvalidDigest", 400, "The Content-MD5 or checksum value is not valid"},
    Entry{"InvalidLocationConstraint", 400, "The location constraint is not valid"},
    Entry{"InvalidObjectState", 403, "The request is not valid for the object's storage class"},
    Entry{"InvalidPart", 400, "A part is missing, or its ETag does not match"},
    Entry{"InvalidPartNumber", 416, "The object has no such part"},
    Entry{"InvalidPartOrder", 400, "The parts are not in ascending order"},
    Entry{"InvalidPolicyDocument", 400, "The form's policy document is invalid"},
    Entry{"InvalidRange", 416, "The range lies outside the object"},
    Entry{"InvalidRequest", 400, "The request is invalid"},
    Entry{"InvalidRetentionPeriod", 400, "The retention period is invalid"},
    Entry{"InvalidStorageClass", 400, "The storage class is not valid"},
    Entry{"InvalidTag", 400, "A tag is invalid"},
    Entry{"InvalidURI", 400, "The path cannot be parsed"},
    Entry{"KeyTooLongError", 400, "The key is longer than 1024 bytes"},
    Entry{"MalformedACLError", 400, "The access control list is malformed"},
    Entry{"MalformedPOSTRequest", 400, "The body is not well-formed multipart/form-data"},
    Entry{"MalformedPolicy", 400, "The policy is malformed"},
    Entry{"MalformedXML", 400, "The XML is malformed or does not match the schema"},
    Entry{"MaxMessageLengthExceeded", 400, "The request is too long"},
    Entry{"MetadataTooLarge", 400, "The metadata is larger than 2 KiB"},
    Entry{"MethodNotAllowed", 405, "The method is not allowed on this resource"},
    Entry{"MissingContentLength", 411, "The request needs a Content-Length"},
    Entry{"MissingSecurityHeader", 400, "A required header is missing"},
    Entry{"NoSuchBucket", 404, "The bucket does not exist"},
    Entry{"NoSuchBucketPolicy", 404, "The bucket has no policy"},
    Entry{"NoSuchCORSConfiguration", 404, "The bucket has no CORS configuration"},
    Entry{"NoSuchKey", 404, "The key does not exist"},
    Entry{"NoSuchLifecycleConfiguration", 404, "The bucket has no lifecycle configuration"},
    Entry{"NoSuchObjectLockConfiguration", 404, "The object has no lock configuration"},
    Entry{"NoSuchPublicAccessBlockConfiguration", 404, "The bucket has no public access block"},
    Entry{"NoSuchTagSet", 404, "No tags are set"},
    Entry{"NoSuchUpload", 404, "The upload does not exist; it may have been completed or aborted"},
    Entry{"NoSuchVersion", 404, "The version does not exist"},
    Entry{"NoSuchWebsiteConfiguration", 404, "The bucket has no website configuration"},
    Entry{"NotImplemented", 501, "This feature is not implemented"},
    Entry{"NotModified", 304, "Not modified"},
    Entry{"ObjectLockConfigurationNotFoundError", 404, "The bucket has no object lock"},
    Entry{"OperationAborted", 409, "A conflicting request is in progress; retry the request"},
    Entry{"OwnershipControlsNotFoundError", 404, "The bucket has no ownership controls"},
    Entry{"PreconditionFailed", 412, "A precondition of the request failed"},
    Entry{"QuotaExceeded", 403, "The quota is exceeded"},
    Entry{"ReplicationConfigurationNotFoundError", 404, "The bucket is not replicated"},
    Entry{"RequestHeaderSectionTooLarge", 400, "The request's headers are too long"},
    Entry{"RequestTimeTooSkewed", 403, "The request's time differs too much from this server's"},
    Entry{"RequestTimeout", 400, "The request timed out waiting for data"},
    Entry{"ServerSideEncryptionConfigurationNotFoundError", 404, "The bucket has no encryption configuration"},
    Entry{"ServiceUnavailable", 503, "The cluster is temporarily unavailable; retry the request"},
    Entry{"SignatureDoesNotMatch", 403, "The signature does not match; check the secret key and the signing method"},
    Entry{"SlowDown", 503, "Too many requests; retry later"},
    Entry{"InsufficientStorage", 507, "The cluster has no free space"},
    Entry{"TooManyBuckets", 400, "You have reached your bucket limit"},
    Entry{"UnresolvableGrantByEmailAddress", 400, "No user has this email address"},
    Entry{"XAmzContentSHA256Mismatch", 400, "The SHA-256 of the body does not match x-amz-content-sha256"},
};

const Entry* find(std::string_view code) {
  const auto at = std::ranges::find(table, code, &Entry::code);
  return at == table.end() ? nullptr : &*at;
}

}  // namespace

int status_of(std::string_view code) {
  const Entry* entry = find(code);
  return entry ? entry->status : 500;
}

std::string_view message_of(std::string_view code) {
  const Entry* entry = find(code);
  return entry ? entry->message : std::string_view();
}

}  // namespace sd::s3
