// Code generated from ledger.proto by ./dev clients --generate. DO NOT EDIT.

// The enums and results of a ledger, made from its messages.

package flotilla

import (
	"math/big"
	"time"

	kv "example.org/flotilla/flotillav1"
)

// What an account can do. "other" stands for those of later servers.
type AccountState string

// The values of AccountState.
const (
	AccountOpen AccountState = "open"
	// It can receive, but not pay.
	AccountFrozen AccountState = "frozen"
	// It does neither, for good.
	AccountClosed AccountState = "closed"
	// It takes only imports, until it is sealed. It cannot return to this one.
	AccountImporting AccountState = "importing"
)

func accountStateOf(value kv.AccountState) AccountState {
	return nameOf[AccountState](value, kv.AccountState_name, "ACCOUNT_STATE_")
}

// The kind of a transfer, or of an entry. "other" stands for those of later servers.
type TransferKind string

// The values of TransferKind.
const (
	KindTransfer TransferKind = "transfer"
	// It sets its debits aside, until it is posted, voided or expires. With `of`, it is an
	// *adjustment* of that pending transfer: its legs are added to what remains of that, and its
	// timeout sets a new deadline.
	KindPending TransferKind = "pending"
	// It ends the pending transfer `of`, unless it says `keep_open`. Without legs it moves what
	// remains of that. Otherwise it may debit less and credit differently, among the same accounts.
	// The rest returns.
	KindPosting TransferKind = "posting"
	// It moves back a part of the transfer `of`, or without legs all that is left. Its legs have
	// the opposite signs. `of` may also be a pending transfer, and then stands for its only
	// posting.
	KindReversal TransferKind = "reversal"
	// The entry of a pending transfer's void.
	KindVoid TransferKind = "void"
	// The entry of a pending transfer's expiry.
	KindExpiry TransferKind = "expiry"
	// An entry that stands for those that were archived.
	KindOpening TransferKind = "opening"
)

func transferKindOf(value kv.TransferKind) TransferKind {
	return nameOf[TransferKind](value, kv.TransferKind_name, "TRANSFER_KIND_")
}

// Who chooses the amount of a leg. "other" stands for those of later servers.
type LegChoice string

// The values of LegChoice.
const (
	// The request does.
	LegChoiceFixed LegChoice = "fixed"
	// It debits as much as is available above the floor, up to its amount, which is negative.
	LegChoiceUpTo LegChoice = "up_to"
	// It debits all that is available above the floor. It has no amount.
	LegChoiceAll LegChoice = "all"
	// It debits or credits what balances its currency. It has no amount. In a currency with an ALL,
	// it never debits: the transfer is declined for insufficient funds instead.
	LegChoiceRest LegChoice = "rest"
)

// What has become of a transfer. "other" stands for those of later servers.
type TransferState string

// The values of TransferState.
const (
	TransferPosted   TransferState = "posted"
	TransferDeclined TransferState = "declined"
	TransferPending  TransferState = "pending"
	TransferVoided   TransferState = "voided"
	TransferExpired  TransferState = "expired"
)

func transferStateOf(value kv.TransferState) TransferState {
	return nameOf[TransferState](value, kv.TransferState_name, "TRANSFER_STATE_")
}

// The cause of a decline. "other" stands for those of later servers.
type Cause string

// The values of Cause.
const (
	CauseNoAccount Cause = "no_account"
	// The available amount would fall below the floor.
	CauseInsufficientFunds Cause = "insufficient_funds"
	// The posted amount would rise above the ceiling.
	CauseOverCeiling Cause = "over_ceiling"
	CauseFrozen      Cause = "frozen"
	CauseClosed      Cause = "closed"
	CauseImporting   Cause = "importing"
	// A balance would reach 2^126.
	CauseOverflow Cause = "overflow"
	// `of` names no transfer that was done.
	CauseNoTransfer Cause = "no_transfer"
	// A posting or a void names a transfer of another kind.
	CauseNotPending Cause = "not_pending"
	// A reversal names a pending transfer that has not been posted.
	CauseNotPosted     Cause = "not_posted"
	CauseAlreadyPosted Cause = "already_posted"
	CauseAlreadyVoided Cause = "already_voided"
	CauseExpired       Cause = "expired"
	// A posting debits more than is held, a reversal moves more than is left, or either names an
	// account that the original does not.
	CauseExceedsOriginal Cause = "exceeds_original"
	// One of the transfer's guards does not hold.
	CauseGuard Cause = "guard"
	// One of the transfer's operations was refused.
	CauseOperation Cause = "operation"
	// An account cannot close while it has a balance or a held amount.
	CauseNotEmpty Cause = "not_empty"
	// Of an import: the account is not importing.
	CauseNotImporting Cause = "not_importing"
	// Of an import: the account already has an entry with a later date.
	CauseOutOfOrder Cause = "out_of_order"
	// A repair has left it out. Of an import: this transfer is fine, but another was refused.
	CauseWithheld Cause = "withheld"
	CauseOther    Cause = "other"
)

func causeOf(value kv.Decline_Cause) Cause {
	return nameOf[Cause](value, kv.Decline_Cause_name, "")
}

var newKinds = map[TransferKind]kv.TransferKind{
	"":           kv.TransferKind_TRANSFER_KIND_TRANSFER,
	KindTransfer: kv.TransferKind_TRANSFER_KIND_TRANSFER,
	KindPending:  kv.TransferKind_TRANSFER_KIND_PENDING,
	KindPosting:  kv.TransferKind_TRANSFER_KIND_POSTING,
	KindReversal: kv.TransferKind_TRANSFER_KIND_REVERSAL,
}

// Why nothing has moved or changed.
type Decline struct {
	// Why it was declined.
	Cause Cause
	// The account that the cause lies with, if any.
	Account string
}

func declineOf(m *kv.Decline) Decline {
	return Decline{
		Cause:   causeOf(m.GetCause()),
		Account: m.GetAccount(),
	}
}

// An account's amounts at one moment.
type Balances struct {
	// posted = available + held.
	Posted    *big.Int
	Held      *big.Int
	Available *big.Int
	// The moment that the amounts are of.
	At Version
	// False: the account is importing, the moment lies before its archived entries' end or is not
	// reached yet, or a raw write has left a gap.
	Exact bool
}

func balancesOf(m *kv.Balances) Balances {
	return Balances{
		Posted:    amountOf(m.GetPosted()),
		Held:      amountOf(m.GetHeld()),
		Available: amountOf(m.GetAvailable()),
		At:        Version(m.GetAt()),
		Exact:     m.GetExact(),
	}
}

// An account with its present terms, and your data.
type Account struct {
	ID       string
	Currency string
	Decimals int
	State    AccountState
	// The least available amount. nil: it has none.
	Floor *big.Int
	// The greatest posted amount. nil: it has none.
	Ceiling *big.Int
	Data    []byte
	// Only the calls that get or list accounts tell them.
	Balances
	// It was so already, by an earlier attempt of this call or by another call.
	Replayed bool
}

func accountOf(m *kv.Account) Account {
	return Account{
		ID:       m.GetId(),
		Currency: m.GetCurrency(),
		Decimals: int(m.GetDecimals()),
		State:    accountStateOf(m.GetState()),
		Floor:    amountOf(m.GetFloor()),
		Ceiling:  amountOf(m.GetCeiling()),
		Data:     m.GetData(),
		Balances: balancesOf(m.GetBalances()),
	}
}

// One account's part in a transfer.
type Leg struct {
	Account string
	// Negative: the account pays. 0 moves nothing, but lets a posting credit the account.
	Amount *big.Int
	// Only in answers. It is empty if the transfer was declined.
	Currency string
	// How much of the amount has been reversed, without a sign. Only a look-up tells it.
	Reversed *big.Int
}

func legOf(m *kv.Leg) Leg {
	return Leg{
		Account:  m.GetAccount(),
		Amount:   amountOf(m.GetAmount()),
		Currency: m.GetCurrency(),
		Reversed: amountOf(m.GetReversed()),
	}
}

// What a ledger keeps under a transfer's id.
type Transfer struct {
	ID   string
	Kind TransferKind
	// The call that makes a transfer tells its first state, also when repeated. A look-up tells the
	// present one.
	State TransferState
	Legs  []Leg
	// Of a posting or a reversal: the original's id. Of a reversal that was done, this is the
	// transfer that has moved the money.
	Of   string
	Data []byte
	// The moment of its entries, or of its decline.
	Version  Version
	Imported bool
	// Only if it was declined.
	Decline *Decline
	// When a pending transfer expires, if it ever does.
	Deadline time.Time
	// The moment at which a pending transfer has ended, if it has.
	EndedAt Version
	// The id of a pending transfer's posting, if it has one.
	Posting string
	// The ids of its reversals, or of 1,000 of them if there are more. Only a look-up tells them.
	Reversals     []string
	MoreReversals bool
	// It was so already, by an earlier attempt of this call or by another call.
	Replayed bool
	// Who has made it. It has none without TLS, or from before cluster version 9.
	User string
	// Its data has been removed. A repeat must still have that data.
	Redacted bool
	// It was allowed to pass floors, ceilings and freezes.
	Forced bool
	// Of a posting: it has left the rest held.
	KeepOpen bool
	// Of a pending transfer that was adjusted or posted in parts: the ids of its postings, oldest
	// first. Only look-ups and lists of pending transfers tell this and the next two.
	Postings []string
	// The ids of its adjustments, oldest first.
	Adjustments []string
	// What remains of its legs while it is open, if that is not `legs`.
	Remaining []Leg
}

func transferOf(m *kv.TransferRecord) Transfer {
	return Transfer{
		ID:            m.GetId(),
		Kind:          transferKindOf(m.GetKind()),
		State:         transferStateOf(m.GetState()),
		Legs:          convert(m.GetLegs(), legOf),
		Of:            m.GetOf(),
		Data:          m.GetData(),
		Version:       Version(m.GetVersion()),
		Imported:      m.GetImported(),
		Decline:       convertOrNil(m.GetDecline(), declineOf),
		Deadline:      timeOrZero(m.GetDeadlineMs()),
		EndedAt:       Version(m.GetEndedAt()),
		Posting:       m.GetPosting(),
		Reversals:     m.GetReversals(),
		MoreReversals: m.GetMoreReversals(),
		User:          m.GetUser(),
		Redacted:      m.GetRedacted(),
		Forced:        m.GetForced(),
		KeepOpen:      m.GetKeepOpen(),
		Postings:      m.GetPostings(),
		Adjustments:   m.GetAdjustments(),
		Remaining:     convert(m.GetRemaining(), legOf),
	}
}

// One line of an account's statement.
type AccountEntry struct {
	Version Version
	// The transfer's id; of a void or an expiry, that of the pending transfer. An opening entry has
	// none.
	Transfer string
	Kind     TransferKind
	// What it adds to the posted amount.
	Amount *big.Int
	// What it adds to the held amount.
	HeldAmount *big.Int
	// This and the next two are the balances after it.
	Posted    *big.Int
	Held      *big.Int
	Available *big.Int
	Imported  bool
	// With `with_transfers`: its transfer, with the data and all legs, in its first state.
	Record *Transfer
}

func accountEntryOf(m *kv.AccountEntry) AccountEntry {
	return AccountEntry{
		Version:    Version(m.GetVersion()),
		Transfer:   m.GetTransfer(),
		Kind:       transferKindOf(m.GetKind()),
		Amount:     amountOf(m.GetAmount()),
		HeldAmount: amountOf(m.GetHeldAmount()),
		Posted:     amountOf(m.GetPosted()),
		Held:       amountOf(m.GetHeld()),
		Available:  amountOf(m.GetAvailable()),
		Imported:   m.GetImported(),
		Record:     convertOrNil(m.GetRecord(), transferOf),
	}
}

// One line of an account's history. It never has the account's data.
type RecordedChange struct {
	// The change id, if the request had one.
	ID      string
	Version Version
	// Who has made it. A connection without TLS has no user.
	User string
	// It has opened the account. The next five are then false.
	Opened         bool
	ChangedState   bool
	ChangedFloor   bool
	ChangedCeiling bool
	ChangedData    bool
	// It has begun to remove the data of the account and its transfers.
	Redacted bool
	// This and the next four are the terms after it.
	Currency string
	Decimals int
	State    AccountState
	// The least available amount. nil: it has none.
	Floor *big.Int
	// The greatest posted amount. nil: it has none.
	Ceiling *big.Int
}

func recordedChangeOf(m *kv.RecordedChange) RecordedChange {
	return RecordedChange{
		ID:             m.GetId(),
		Version:        Version(m.GetVersion()),
		User:           m.GetUser(),
		Opened:         m.GetOpened(),
		ChangedState:   m.GetChangedState(),
		ChangedFloor:   m.GetChangedFloor(),
		ChangedCeiling: m.GetChangedCeiling(),
		ChangedData:    m.GetChangedData(),
		Redacted:       m.GetRedacted(),
		Currency:       m.GetCurrency(),
		Decimals:       int(m.GetDecimals()),
		State:          accountStateOf(m.GetState()),
		Floor:          amountOf(m.GetFloor()),
		Ceiling:        amountOf(m.GetCeiling()),
	}
}

// The sums of the accounts that have one currency and one prefix.
type LedgerTotal struct {
	Currency string
	Decimals int
	Prefix   string
	// How many accounts it covers.
	Accounts uint64
	// The sum of the negative posted balances, without a sign.
	Debits *big.Int
	// The sum of the positive ones.
	Credits *big.Int
	Held    *big.Int
}

func ledgerTotalOf(m *kv.LedgerTotal) LedgerTotal {
	return LedgerTotal{
		Currency: m.GetCurrency(),
		Decimals: int(m.GetDecimals()),
		Prefix:   m.GetPrefix(),
		Accounts: m.GetAccounts(),
		Debits:   amountOf(m.GetDebits()),
		Credits:  amountOf(m.GetCredits()),
		Held:     amountOf(m.GetHeld()),
	}
}
