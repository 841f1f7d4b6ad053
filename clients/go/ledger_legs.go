// The legs of new transfers.

package flotilla

import (
	"fmt"
	"math/big"

	kv "example.org/flotilla/flotillav1"
)

// NewLeg makes a leg. With a negative amount, the account pays.
func NewLeg[N Number](account string, amount N) Leg {
	return Leg{Account: account, Amount: amountOf(fmt.Sprintf("%d", amount))}
}

// UpTo makes a leg that debits as much as is available, and at most the limit, which has no sign.
// The ledger takes such debits in the order of the legs, and the result has their amounts.
func UpTo[N Number](account string, limit N) Leg { return NewLeg(account, limit).by(LegChoiceUpTo) }

// All is like UpTo, but debits all that is available above the account's floor.
func All(account string) Leg { return NewLeg(account, 0).by(LegChoiceAll) }

// Rest makes a leg that debits or credits what balances its currency. Beside All, it never debits.
func Rest(account string) Leg { return NewLeg(account, 0).by(LegChoiceRest) }

// by keeps the choice in Currency, because programs rely on the shape of Leg. A request has no
// other use for that field, and no currency has small letters.
func (leg Leg) by(choice LegChoice) Leg {
	leg.Currency = string(choice)
	return leg
}

func (leg Leg) encode(a *attempts) *kv.Leg {
	message := &kv.Leg{Account: leg.Account}
	switch LegChoice(leg.Currency) {
	case LegChoiceAll:
		message.Choice = kv.LegChoice_LEG_CHOICE_ALL
	case LegChoiceRest:
		message.Choice = kv.LegChoice_LEG_CHOICE_REST
	case LegChoiceUpTo:
		message.Choice = kv.LegChoice_LEG_CHOICE_UP_TO
		isLimit := leg.Amount != nil && leg.Amount.Sign() >= 0
		a.require(isLimit, "UpTo always debits, so give its limit as a number without a sign")
		if isLimit {
			message.Amount = new(big.Int).Neg(leg.Amount).String()
		}
	default:
		message.Amount = leg.Amount.String()
	}
	return message
}
