// A positional Finding has no subject. Releases up to 0.2.0 take it from the text's first quotation, after the word for
// its kind: "... pool 'fast' ...". Texts keep that form for their programs, and the simulator checks it.
#pragma once
#include "core/api/finding.hpp"

namespace sd::client {

FindingSubject subject_in_text(const Finding& finding);

}  // namespace sd::client
