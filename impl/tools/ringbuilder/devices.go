package ringbuilder

import (
	"fmt"
	"strings"

	"apus/impl/lib/pyjson"
	"apus/impl/ring"
	"apus/impl/ring/builder"
)

// selectDevices finds devices either by search values or by options; giving both is an error.
// limit is the maximum number of search values, or -1 for no limit.
func (s *session) selectDevices(command string, limit int) ([]builder.Device, *options, int) {
	o, err := parseOptions(s.args)
	if err != nil {
		return nil, nil, s.usageError(err)
	}
	values := o.args()
	if len(values) > 0 && (o.hasDeviceFlags() || limit >= 0 && len(values) > limit) {
		return nil, nil, s.usage(command, false)
	}
	if len(values) == 0 {
		m, err := o.match()
		if err != nil {
			return nil, nil, s.fail(err)
		}
		return s.devices().find(m), o, exitOK
	}
	var devs []builder.Device
	for _, value := range values {
		m, err := parseSearch(value)
		if err != nil {
			return nil, nil, s.fail(err)
		}
		devs = append(devs, s.devices().find(m)...)
	}
	return devs, o, exitOK
}

// confirm reports whether to proceed with devs. It prompts the operator if more than one
// device matched.
func (s *session) confirm(devs []builder.Device, question, abort string, yes bool) bool {
	if len(devs) == 0 {
		s.linef("Search value matched 0 devices.\nThe on-disk ring builder is unchanged.")
		return false
	}
	if len(devs) == 1 {
		return true
	}
	s.linef("Matched more than one device:")
	for _, d := range devs {
		s.linef("    %s", deviceText(&d.Device))
	}
	if yes {
		return true
	}
	fmt.Fprintf(s.std.Out, "Are you sure you want to %s these %d devices? (y/N) ", question, len(devs))
	if s.readLine() != "y" {
		s.linef("%s", abort)
		return false
	}
	return true
}

// readLine reads a line one byte at a time, so as not to consume the input for the next
// prompt.
func (s *session) readLine() string {
	var line []byte
	var one [1]byte
	for {
		n, err := s.std.In.Read(one[:])
		if n == 1 && one[0] == '\n' {
			return string(line)
		}
		if n == 1 {
			line = append(line, one[0])
		}
		if err != nil {
			return "" // input ended before the newline
		}
	}
}

const increaseInProgress = "Partition power increase in progress. You need \nto finish the increase first before %s devices."

func (s *session) add() int {
	if len(s.args) < 2 {
		return s.usage("add", false)
	}
	if s.b.NextPartPower() != 0 {
		s.linef(increaseInProgress, "adding")
		return exitError
	}
	devs, code := s.newDevices()
	if code != exitOK {
		return code
	}
	for _, d := range devs {
		if other := s.devices().findDuplicate(&d, -1); other != nil {
			s.linef("Device %d already uses %s:%d/%s.", other.ID, other.IP, other.Port, other.Device)
			s.linef("The on-disk ring builder is unchanged.\n")
			return exitError
		}
		id, err := s.b.AddDevice(d)
		if err != nil {
			return s.failUnchanged(err)
		}
		d.ID = id
		s.devices().update(&d)
		s.linef("Device %s with %s weight got id %d", deviceText(&d), pyjson.FormatFloat(d.Weight), id)
	}
	return s.save()
}

func (s *session) failUnchanged(err error) int {
	s.linef("%s\nThe on-disk ring builder is unchanged.", errorText(err))
	return exitError
}

func (s *session) newDevices() ([]ring.Device, int) {
	o, err := parseOptions(s.args)
	if err != nil {
		return nil, s.usageError(err)
	}
	values := o.args()
	if len(values) == 0 {
		d, err := o.device()
		if err != nil {
			return nil, s.failUnchanged(err)
		}
		return []ring.Device{d}, exitOK
	}
	if o.hasDeviceFlags() || len(values)%2 != 0 {
		return nil, s.usage("add", false)
	}
	var devs []ring.Device
	for i := 0; i < len(values); i += 2 {
		d, region, err := parseAdd(values[i])
		if err != nil {
			return nil, s.failUnchanged(err)
		}
		if !region {
			s.warn("WARNING: No region specified for %s. Defaulting to region 1.\n", values[i])
		}
		if d.Weight, err = parseFloat(values[i+1]); err != nil {
			return nil, s.failUnchanged(err)
		}
		if !(d.Weight >= 0) {
			return nil, s.failUnchanged(fmt.Errorf("Invalid weight value: %s", values[i])) //nolint:staticcheck // Swift's message
		}
		devs = append(devs, d)
	}
	return devs, exitOK
}

func (s *session) remove() int {
	if len(s.args) < 1 {
		return s.usage("remove", true)
	}
	if s.b.NextPartPower() != 0 {
		s.linef(increaseInProgress, "removing")
		return exitError
	}
	devs, o, code := s.selectDevices("remove", -1)
	if code != exitOK {
		return code
	}
	if !s.confirm(devs, "remove", "Aborting device removals", *o.yes) {
		return exitError
	}
	for _, d := range devs {
		if !s.b.Removed(d.ID) { // as in Swift, repeating a removal succeeds
			if err := s.b.RemoveDevice(d.ID); err != nil {
				return s.failUnchanged(err)
			}
		}
		d.Weight = 0
		s.linef("%s marked for removal and will be removed next rebalance.", deviceText(&d.Device))
	}
	return s.save()
}

// line79 is the rule printed around important notices.
var line79 = strings.Repeat("-", 79)

// setEach applies new values to devices. The arguments are either pairs of a search value and
// a new value, or selecting options and a single value.
func (s *session) setEach(field string, apply func(devs []builder.Device, value string) error) int {
	if len(s.args) < 2 {
		return s.usage(s.command, true)
	}
	o, err := parseOptions(s.args)
	if err != nil {
		return s.usageError(err)
	}
	values := o.args()
	if o.hasDeviceFlags() {
		if len(values) != 1 {
			return s.usage(s.command, false)
		}
		m, err := o.match()
		if err != nil {
			return s.fail(err)
		}
		return s.saveAfter(s.setOne(field, m, values[0], *o.yes, apply))
	}
	if len(values)%2 != 0 {
		return s.usage(s.command, false)
	}
	for i := 0; i < len(values); i += 2 {
		m, err := parseSearch(values[i])
		if err != nil {
			return s.fail(err)
		}
		if code := s.setOne(field, m, values[i+1], *o.yes, apply); code != exitOK {
			return code
		}
	}
	return s.save()
}

func (s *session) saveAfter(code int) int {
	if code != exitOK {
		return code
	}
	return s.save()
}

func (s *session) setOne(field string, m *match, value string, yes bool, apply func([]builder.Device, string) error) int {
	devs := s.devices().find(m)
	if !s.confirm(devs, "update the "+field+" for", "Aborting device modifications", yes) {
		return exitError
	}
	if err := apply(devs, value); err != nil {
		return s.fail(err)
	}
	return exitOK
}

func (s *session) checkNotRemoved(field string, id int) error {
	if s.b.Removed(id) {
		return fmt.Errorf("Can not set %s of dev_id %d because it is marked for removal", field, id) //nolint:staticcheck // Swift's message
	}
	return nil
}

func (s *session) setWeight() int {
	return s.setEach("weight", func(devs []builder.Device, value string) error {
		w, err := parseFloat(value)
		if err != nil {
			return err
		}
		for _, d := range devs {
			if err := s.checkNotRemoved("weight", d.ID); err != nil {
				return err
			}
			if err := s.b.SetWeight(d.ID, w); err != nil {
				return err
			}
			s.linef("%s weight set to %s", deviceText(&d.Device), pyjson.FormatFloat(w))
		}
		return nil
	})
}

func (s *session) setRegion() int {
	return s.setEach("region", s.setNumber("region", s.b.SetRegion))
}

func (s *session) setZone() int { return s.setEach("zone", s.setNumber("zone", s.b.SetZone)) }

func (s *session) setNumber(field string, set func(id, n int) error) func([]builder.Device, string) error {
	return func(devs []builder.Device, value string) error {
		n, err := parseInt(value)
		if err != nil {
			return err
		}
		for _, d := range devs {
			if err := s.checkNotRemoved(field, d.ID); err != nil {
				return err
			}
			if err := set(d.ID, n); err != nil {
				return err
			}
			updated, _ := s.b.Device(d.ID)
			s.linef("%s %s set to %d", deviceText(&updated.Device), field, n)
		}
		return nil
	}
}

func (s *session) setInfo() int {
	if len(s.args) < 2 {
		return s.usage("set_info", true)
	}
	o, err := parseOptions(s.args)
	if err != nil {
		return s.usageError(err)
	}
	values := o.args()
	if o.hasDeviceFlags() {
		m, err := o.match()
		if err != nil {
			return s.fail(err)
		}
		c, err := o.change()
		if err != nil {
			return s.fail(err)
		}
		return s.saveAfter(s.changeInfo(m, c, *o.yes))
	}
	if len(values)%2 != 0 {
		return s.usage("set_info", false)
	}
	for i := 0; i < len(values); i += 2 {
		m, err := parseSearch(values[i])
		if err != nil {
			return s.fail(err)
		}
		c, err := parseChange(values[i+1])
		if err != nil {
			return s.fail(err)
		}
		if code := s.changeInfo(m, c, *o.yes); code != exitOK {
			return code
		}
	}
	return s.save()
}

func (s *session) changeInfo(m *match, c *change, yes bool) int {
	devs := s.devices().find(m)
	if !s.confirm(devs, "update the info for", "Aborting device modifications", yes) {
		return exitError
	}
	for _, d := range devs {
		updated := d.Device
		c.apply(&updated)
		if other := s.devices().findDuplicate(&updated, d.ID); other != nil {
			s.linef("Device %d already uses %s:%d/%s.", other.ID, other.IP, other.Port, other.Device)
			return exitError
		}
		if err := s.b.UpdateInfo(d.ID, c.apply); err != nil {
			return s.fail(err)
		}
		s.devices().update(&updated)
		s.linef("Device %s is now %s", deviceText(&d.Device), deviceText(&updated))
	}
	return exitOK
}
