package backend

// startSender starts the goroutine that writes the body, unless it is already running.
func (p *Put) startSender() {
	if p.sender == nil {
		p.sender = make(chan struct{})
		go p.send()
	}
}

// send is the goroutine that writes the queue to the node.
func (p *Put) send() {
	defer close(p.sender)
	if err := p.confine(func() error { p.writeQueue(); return nil }); err != nil {
		p.cancel(err)
	}
}

func (p *Put) writeQueue() {
	p.AwaitContinue()
	for !p.Done() {
		select {
		case c, ok := <-p.queue:
			if !ok {
				p.writeEnd()
				return
			}
			p.write(c)
			c.Release()
		case <-p.done:
		}
	}
}

// write writes a chunk of the body. Errors are reported through the exchange.
func (p *Put) write(c *Chunk) {
	b := c.Bytes()
	switch {
	case p.quit || len(b) == 0:
		return
	case len(p.sink.fit(b)) < len(b):
		p.stopWriting(errLongBody)
		return
	}
	if int64(len(b)) == p.sink.left {
		p.last.Store(true)
	}
	if err := p.sink.write(b, p.x.timeout); err != nil {
		p.stopWriting(err)
	} else if p.sink.left == 0 {
		p.allWritten()
	}
}

// writeEnd writes the end of the body.
func (p *Put) writeEnd() {
	switch {
	case p.quit:
		return
	case p.sink.left > 0:
		p.stopWriting(errShortBody)
		return
	}
	p.last.Store(true)
	if err := p.sink.end(p.x.timeout); err != nil {
		p.stopWriting(err)
		return
	}
	p.allWritten()
}

// allWritten marks the body as complete and starts the timeout for the response.
func (p *Put) allWritten() {
	p.x.setReadDeadline()
	p.quit, p.sentAll = true, true
	close(p.wrote)
}

// stopWriting ends the body after an error. A broken connection may still hold a response,
// which can then be read immediately.
func (p *Put) stopWriting(err error) {
	p.quit = true
	close(p.wrote)
	switch {
	case timedOut(err):
		p.cancel(errTooSlow)
	case err == errShortBody || err == errLongBody:
		p.cancel(err)
	default:
		p.x.setReadDeadline()
	}
}
