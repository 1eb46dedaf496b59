// Reads and writes of an erasure-coded object, as ranges of its strips.
//
// The problem: a change of 4 KB must cost what 4 KB cost, not a whole object; and the parity must follow every change.
// - A small write sends its bytes to the strip that holds them, and to each parity strip what is to be added (XOR) to
//   it: for that the old bytes are read first. Parities of several writes to different strips add up in any order.
// - A write that covers a whole stripe makes the parity of all that it touches anew, and reads only what is left of the
//   stripes at its two ends. So does the retry of a small write for which a strip could not read its old blocks.
// - A range whose strip is missing, late or damaged is made from as many other strips as the object has data strips.
//   All of these must be of one version there.
// - Every write goes to every strip, if only as a version.
//
// - A verification reads rows of all strips, and writes those again that do not fit the others.
//
// A row is the blocks at one place of all strips. What looks at whole rows, or makes their parity anew, keeps to itself
// in them: no write there is under way meanwhile.
#pragma once
#include <algorithm>
#include <memory>
#include <vector>

#include "core/base/ids.hpp"
#include "core/base/payload.hpp"
#include "core/ec/geometry.hpp"
#include "core/ring/ring.hpp"

namespace sd::replication {

struct Context;
struct Object;
struct Op;

// Of one operation on an erasure-coded object.
struct CodedIo {
  struct Part {
    ec::StripRange range;
    NodeId member = 0;
    Slice bytes;
    bool here = false;
  };
  // What one strip is sent.
  struct Fragment {
    std::uint32_t offset = 0, length = 0;
    Slice bytes;  // none: only the version
    bool delta = false;
  };
  std::vector<Part> parts;          // read from members
  std::vector<Fragment> fragments;  // of a write, by strip - 1
  bool decodes = false;             // all parts are of the same rows, and what is wanted is made from them
  bool whole_rows = false;
  bool new_parity = false;                   // a write that replaces the parity
  std::uint32_t row_begin = 0, row_end = 0;  // in bytes of a strip, whole blocks

  bool complete() const {
    return std::ranges::all_of(parts, [](const Part& part) { return part.here; });
  }
};

namespace coded {

// What a read, a write that is to be made, or a verification needs from members. Null if too few strips can be had. Not
// for a write that makes all of the object zeros. `empty`: nothing was acknowledged of the object yet, so it holds
// zeros.
std::unique_ptr<CodedIo> plan(const Object& object, const Op& op, bool empty);

// Whether an operation that is about to begin has to wait for the end of one that is under way; of the same object.
bool conflict(const Op& op, const Op& under_way);

// Of a read whose parts are all here: the range that was asked for, as slices of the parts.
Payload assemble(const Context& context, const Object& object, const Op& op);

// Likewise of a read of `blocks`: a map of the object's blocks that may hold something other than zeros, and then a map
// of those among them for which only a read can tell.
Payload join_maps(const Context& context, const Object& object, const Op& op);

// Of a write whose parts are all here: what each strip is sent.
void make_fragments(const Context& context, const Object& object, Op& op);

// Of a verification whose parts are all here: op.misfits, told in the log, and what the strips are sent that do not
// fit. False if nothing is to be sent.
// With two parities or more a single wrong strip is the one without which all others agree: it is made from them. Else
// which is wrong cannot be known: the data count, since nothing else can be told from what guests have seen, and the
// parity is made anew. While a strip is missing nothing is changed: what it holds may tell.
bool make_fit(Context& context, const Object& object, Op& op);

}  // namespace coded
}  // namespace sd::replication
